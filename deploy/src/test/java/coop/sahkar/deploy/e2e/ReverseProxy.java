package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.coordinator.FreePort;
import coop.sahkar.deploy.docs.Example;
import coop.sahkar.deploy.docs.Page;
import java.io.IOException;
import java.net.ConnectException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/**
 * A real nginx or Caddy with a recipe from docs/proxy.md. It listens on loopback, keeps its files
 * in its own folder and contacts only the coordinator.
 */
final class ReverseProxy implements AutoCloseable {
    static final Path STREAM_MODULE = Path.of("/usr/lib/nginx/modules/ngx_stream_module.so");

    private static final String NGINX =
            """
            load_module %s;
            daemon off;
            master_process off;
            pid nginx.pid;
            error_log stderr;
            events {}
            http {
                access_log off;
                client_body_temp_path body;
                proxy_temp_path proxy;
                fastcgi_temp_path fastcgi;
                uwsgi_temp_path uwsgi;
                scgi_temp_path scgi;
                %s
            }
            %s
            """;

    private static final String CADDY =
            """
            {
                admin off
                auto_https off
                skip_install_trust
                ocsp_stapling off
                servers {
                    protocols h1 h2
                }
            }
            """;

    /** The recipes. */
    enum Kind {
        NGINX,
        CADDY,
        NGINX_PASSTHROUGH
    }

    private final int port;
    private final Node process;

    private ReverseProxy(ProcessBuilder command, Path folder, int port) throws IOException {
        this.port = port;
        for (String variable : List.of("HOME", "XDG_DATA_HOME", "XDG_CONFIG_HOME")) {
            command.environment().put(variable, folder.toString());
        }
        process = Node.start(command, "proxy", folder);
        await().until(() -> !process.alive() || accepts());
        assertThat(process.alive()).as(process.output()).isTrue();
    }

    /** Returns the page's code blocks in a language. */
    static List<Example> recipes(String language) throws IOException {
        return Page.all().stream()
                .filter(page -> page.file().equals(Path.of("docs/proxy.md")))
                .flatMap(page -> page.examples().stream())
                .filter(example -> example.language().equals(language))
                .toList();
    }

    /**
     * Starts a recipe.
     *
     * @param files holds fullchain.pem, privkey.pem and sahkar-ca.pem
     */
    static ReverseProxy start(Kind kind, Path files, int port, int coordinatorPort)
            throws IOException {
        Path folder = Files.createTempDirectory(files, "p");
        List<Example> nginx = recipes("nginx");
        String site = nginx.getFirst().text();
        String config =
                switch (kind) {
                    case NGINX -> NGINX.formatted(STREAM_MODULE, site, "");
                    case NGINX_PASSTHROUGH ->
                            NGINX.formatted(
                                    STREAM_MODULE,
                                    site.replace("listen 443 ssl http2;", nginx.get(2).text()),
                                    nginx.get(1).text());
                    case CADDY -> CADDY + caddySite(files, port);
                };
        String local =
                config.replace(":7311", ":" + coordinatorPort)
                        .replace("listen 443", "listen 127.0.0.1:" + port)
                        .replace("/run/", folder + "/")
                        .replace("/etc/letsencrypt/live/pool.example.org/", files + "/")
                        .replace("/etc/ssl/", files + "/");
        return launch(kind, local, folder, port);
    }

    /** Starts an nginx that serves plain HTTP/1.1 in front of the coordinator. */
    static ReverseProxy startPlaintext(Path files, int coordinatorPort) throws IOException {
        int port = FreePort.pick("127.0.0.1");
        String site =
                "server { listen 127.0.0.1:%d; location / { proxy_pass https://127.0.0.1:%d; proxy_ssl_protocols TLSv1.3; } }"
                        .formatted(port, coordinatorPort);
        String config = NGINX.formatted(STREAM_MODULE, site, "");
        return launch(Kind.NGINX, config, Files.createTempDirectory(files, "p"), port);
    }

    private static String caddySite(Path files, int port) throws IOException {
        String header =
                "pool.example.org:%d {\nbind 127.0.0.1\ntls %s/fullchain.pem %s/privkey.pem"
                        .formatted(port, files, files);
        return recipes("caddyfile").getFirst().text().replace("pool.example.org {", header);
    }

    private static ReverseProxy launch(Kind kind, String config, Path folder, int port)
            throws IOException {
        String file = Files.writeString(folder.resolve("config"), config).toString();
        ProcessBuilder command =
                kind == Kind.CADDY
                        ? new ProcessBuilder(
                                "caddy", "run", "--adapter", "caddyfile", "--config", file)
                        : new ProcessBuilder(
                                "nginx", "-e", "stderr", "-p", folder + "/", "-c", file);
        return new ReverseProxy(command, folder, port);
    }

    private boolean accepts() throws IOException {
        try (Socket _ = new Socket(InetAddress.ofLiteral("127.0.0.1"), port)) {
            return true;
        } catch (ConnectException notYet) {
            return false;
        }
    }

    int port() {
        return port;
    }

    String address() {
        return "127.0.0.1:" + port;
    }

    @Override
    public void close() {
        process.close();
    }
}
