package coop.sahkar.coordinator.gateway.page;

import com.linecorp.armeria.common.HttpData;
import coop.sahkar.base.PoolStyle;
import coop.sahkar.proto.Sha256;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import java.util.zip.GZIPOutputStream;
import org.jspecify.annotations.Nullable;

/**
 * The static files of the web UI: the resources in this package and libraries from WebJars. All are
 * read and compressed once. Their URLs contain a digest of all files, so browsers can cache them
 * indefinitely.
 */
public final class PageFiles {
    /** The HTML page that references all other files. */
    private static final String SHELL = "index.html";

    private static final String STYLE = "page.css";

    private static final String DIGEST_PLACEHOLDER = "{digest}";

    /**
     * Replaced with preload links; without them a browser discovers each module only from its
     * importer.
     */
    private static final String PRELOAD_PLACEHOLDER = "<!-- modules -->";

    private static final String PRELOAD_LINK =
            "<link rel=\"modulepreload\" href=\"page/" + DIGEST_PLACEHOLDER + "/%s\" />";

    private static final String PREVIEW_PLACEHOLDER = "<!-- preview -->";

    private static final int DIGEST_BYTES = 8;

    private static final String[] APP_FILES = {
        "about.js",
        "api.js",
        "app.js",
        "capacity.js",
        "chat-owner.js",
        "chat-settings.js",
        "chat.js",
        "chats.js",
        "completion.js",
        "composer.js",
        "images.js",
        "controls.js",
        "database.js",
        "formulas.js",
        "i18n.js",
        "lib.js",
        "markdown.js",
        "membership.js",
        "message.js",
        "requests.js",
        "response.js",
        "ring.js",
        "sampling.js",
        "served-by.js",
        "settings.js",
        "sidebar.js",
        "sign-in-prompt.js",
        "signing.js",
        "translations.js",
        "versions.js",
    };

    /** The modules of the pages that app.js imports on first use. They are not preloaded. */
    private static final String[] LAZY_FILES = {
        "account.js",
        "chart.js",
        "checklist.js",
        "contributors.js",
        "devices.js",
        "findings.js",
        "governance.js",
        "help.js",
        "history.js",
        "install.js",
        "invitations.js",
        "invite.js",
        "join.js",
        "keys.js",
        "layout.js",
        "machines.js",
        "manual.js",
        "members.js",
        "models.js",
        "moderation.js",
        "motion.js",
        "operate.js",
        "people-actions.js",
        "people.js",
        "policy.js",
        "pool.js",
        "profile.js",
        "proposal.js",
        "qr.js",
        "record-entry.js",
        "record.js",
        "recovery.js",
        "seed.js",
        "sign-in.js",
        "snippets.js",
        "tables.js",
        "tabs.js",
        "usage.js"
    };

    /** The build copies these from {@code docs}; {@code guides.use.md} is {@code guides/use.md}. */
    private static final Pattern MANUAL_PAGE = Pattern.compile("(guides\\.)?[a-z-]{1,40}\\.md");

    /** Comments on lines of their own with the scripts' types, which browsers do not need. */
    private static final Pattern JSDOC_LINES =
            Pattern.compile("(?m)^ *+/\\*\\*(?:[^*]++|\\*(?!/))*+\\*/\\R");

    private static final String NPM = "org.webjars.npm";

    private static final List<WebJarFile> LIBRARIES =
            List.of(
                    new WebJarFile("preact.js", NPM, "preact", "dist/preact.min.umd.js"),
                    new WebJarFile("hooks.js", NPM, "preact", "hooks/dist/hooks.umd.js"),
                    new WebJarFile("marked.js", NPM, "marked", "lib/marked.umd.js"),
                    new WebJarFile("purify.js", NPM, "dompurify", "dist/purify.min.js"),
                    new WebJarFile("katex.js", NPM, "katex", "dist/katex.min.js"),
                    new WebJarFile(
                            "highlight.js", "org.webjars", "highlightjs", "highlight.min.js"));

    private final Map<String, PageFile> files;

    /** The pages of the manual that have been requested and exist. */
    private final Map<String, PageFile> manual = new ConcurrentHashMap<>();

    private final String digest;
    private final String shell;

    /** A file in a WebJar and the name under which it is served. */
    private record WebJarFile(String name, String group, String jar, String path) {}

    /**
     * A file to serve.
     *
     * @param type its content type
     */
    public record PageFile(String type, HttpData plain, HttpData gzipped) {}

    private PageFiles(Map<String, PageFile> files, String digest, String shell) {
        this.files = files;
        this.digest = digest;
        this.shell = shell;
    }

    /** Reads and compresses all files. */
    public static PageFiles read() {
        Map<String, byte[]> all = new LinkedHashMap<>();
        Stream.of(APP_FILES, LAZY_FILES)
                .flatMap(Stream::of)
                .forEach(name -> all.put(name, script(name)));
        String style = PoolStyle.colours() + new String(bytes(STYLE), StandardCharsets.UTF_8);
        all.put(STYLE, style.getBytes(StandardCharsets.UTF_8));
        LIBRARIES.forEach(library -> all.put(library.name(), bytes(library)));
        byte[] page = bytes(SHELL);
        MessageDigest hash = Sha256.newDigest();
        all.values().forEach(hash::update);
        String digest = HexFormat.of().formatHex(hash.digest(page), 0, DIGEST_BYTES);
        String modules =
                Stream.of(APP_FILES).map(PRELOAD_LINK::formatted).collect(Collectors.joining());

        String shell =
                new String(page, StandardCharsets.UTF_8)
                        .replace(PRELOAD_PLACEHOLDER, modules)
                        .replace(DIGEST_PLACEHOLDER, digest);
        Map<String, PageFile> files = new LinkedHashMap<>();
        all.forEach((name, bytes) -> files.put(name, file(name, bytes)));
        return new PageFiles(files, digest, shell);
    }

    /** Returns the HTML page with this title and description, which may be any text. */
    public PageFile shell(String title, String description) {
        // The title, and what forums and chat apps show for a link.
        String preview =
"""
<title>%1$s</title>
<meta property="og:title" content="%1$s" />
<meta name="description" property="og:description" content="%2$s" />
"""
                        .formatted(escape(title), escape(description));
        return file(
                SHELL,
                shell.replace(PREVIEW_PLACEHOLDER, preview).getBytes(StandardCharsets.UTF_8));
    }

    private static String escape(String text) {
        return text.replace("&", "&amp;").replace("<", "&lt;").replace("\"", "&quot;");
    }

    /** Returns the digest of all files, which is part of their URLs. */
    public String digest() {
        return digest;
    }

    /** Returns a script, a stylesheet or a page of the manual by name, or null if there is none. */
    public @Nullable PageFile file(String name) {
        return MANUAL_PAGE.matcher(name).matches()
                ? manual.computeIfAbsent(name, PageFiles::readManualPage)
                : files.get(name);
    }

    private static @Nullable PageFile readManualPage(String name) {
        String resource = "manual/" + name.replaceFirst("^guides\\.(?!md$)", "guides/");
        return PageFiles.class.getResource(resource) == null ? null : file(name, bytes(resource));
    }

    private static PageFile file(String name, byte[] plain) {
        String type =
                switch (name.substring(name.lastIndexOf('.'))) {
                    case ".js" -> "text/javascript; charset=utf-8";
                    case ".md" -> "text/markdown; charset=utf-8";
                    case ".css" -> "text/css; charset=utf-8";
                    default -> "text/html; charset=utf-8";
                };
        return new PageFile(type, HttpData.wrap(plain), HttpData.wrap(gzipped(plain)));
    }

    private static byte[] script(String name) {
        String source = new String(bytes(name), StandardCharsets.UTF_8);
        return JSDOC_LINES.matcher(source).replaceAll("").getBytes(StandardCharsets.UTF_8);
    }

    private static byte[] bytes(WebJarFile library) {
        Properties jar = new Properties();
        String pomPath =
                "/META-INF/maven/%s/%s/pom.properties".formatted(library.group(), library.jar());
        try (InputStream stream = open(pomPath)) {
            jar.load(stream);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return bytes(
                "/META-INF/resources/webjars/%s/%s/%s"
                        .formatted(library.jar(), jar.getProperty("version"), library.path()));
    }

    private static byte[] bytes(String resource) {
        try (InputStream stream = open(resource)) {
            return stream.readAllBytes();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static InputStream open(String resource) {
        InputStream stream = PageFiles.class.getResourceAsStream(resource);
        if (stream == null) {
            throw new IllegalStateException("the distribution lacks " + resource);
        }
        return stream;
    }

    private static byte[] gzipped(byte[] plain) {
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        try (GZIPOutputStream gzip = new GZIPOutputStream(bytes)) {
            gzip.write(plain);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return bytes.toByteArray();
    }
}
