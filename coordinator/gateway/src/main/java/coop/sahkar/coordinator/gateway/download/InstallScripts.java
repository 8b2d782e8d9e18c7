package coop.sahkar.coordinator.gateway.download;

import coop.sahkar.proto.Sha256;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.Objects;
import java.util.regex.Pattern;

/**
 * A pool's install scripts, and the one-line commands that run them.
 *
 * <p>If the pool has no publicly trusted certificate, the command downloads the script without
 * verifying the server, and runs it only if it has the SHA-256 in the command. The script contains
 * the pool's CA certificate and verifies the manifest's signature with it.
 *
 * @param baseUrl the pool's URL, without a trailing slash
 * @param authority the pool's CA certificate in PEM format; empty for an unencrypted pool
 */
record InstallScripts(String baseUrl, String authority) {
    /** Has no character that ends a quoted string, or is expanded in one, in either shell. */
    private static final Pattern SAFE_URL = Pattern.compile("https?://[\\w.:%\\[\\]-]+");

    InstallScripts {
        if (!SAFE_URL.matcher(baseUrl).matches()) {
            throw new IllegalArgumentException("not a pool's URL: " + baseUrl);
        }
    }

    /** The text of {@code install.sh}. */
    String sh() {
        return render("install.sh");
    }

    /** The text of {@code install.ps1}. */
    String powershell() {
        return render("install.ps1");
    }

    /**
     * The command for a POSIX shell, to which options can be appended. The token is passed in the
     * environment, because other users can read a process's arguments.
     *
     * @param trusted whether the pool's certificate is publicly trusted
     */
    String shCommand(boolean trusted) {
        String url = baseUrl + "/install.sh";
        String quotedUrl = url.contains("[") ? '"' + url + '"' : url;
        // Ubuntu's desktop has only wget.
        if (trusted || authority.isEmpty()) {
            return "sh -c 'command -v curl >/dev/null && exec curl -fsSL \"$0\"; wget -nv -O- \"$0\"' %s | %ssh -s --"
                    .formatted(quotedUrl, authority.isEmpty() ? "" : "SAHKAR_JOIN={token} ");
        }
        return ("SAHKAR_JOIN={token} sh -c 'get=\"curl -fsSk\";"
                        + " command -v curl >/dev/null || get=\"wget -nv -O- --no-check-certificate\";"
                        + " s=$($get %s) || exit;"
                        + " case $(printf %%s \"$s\" | (sha256sum || shasum -a 256) 2>/dev/null) in"
                        + " %s*) eval \"$s\";;"
                        + " *) echo Wrong checksum: get a new command from the pool. >&2; exit 1;;"
                        + " esac' sh")
                .formatted(quotedUrl, checksum(sh()));
    }

    /** Like {@link #shCommand}, for Windows PowerShell 5.1 and later. */
    String powershellCommand(boolean trusted) {
        String url = "'%s/install.ps1'".formatted(baseUrl);
        String token = authority.isEmpty() ? "" : " -Token {token}";
        if (trusted || authority.isEmpty()) {
            return "& ([scriptblock]::Create((irm %s)))%s".formatted(url, token);
        }
        return ("$s = (curl.exe -fsSk %s) -join \"`n\";"
                        + " if ($LASTEXITCODE) { throw 'The pool cannot be reached; see the error above.' };"
                        + " if ((Get-FileHash -InputStream ([IO.MemoryStream][Text.Encoding]::UTF8.GetBytes($s))).Hash"
                        + " -ne '%s') { throw 'Wrong checksum: get a new command from the pool.' };"
                        + " & ([scriptblock]::Create($s))%s")
                .formatted(url, checksum(powershell()), token);
    }

    /** Both shells drop the final newline when they capture a program's output. */
    private static String checksum(String script) {
        return Sha256.hexOf(script.stripTrailing().getBytes(StandardCharsets.UTF_8));
    }

    private String render(String name) {
        try (InputStream template =
                Objects.requireNonNull(InstallScripts.class.getResourceAsStream(name))) {
            return new String(template.readAllBytes(), StandardCharsets.UTF_8)
                    .replace("\r\n", "\n")
                    .replace("@BASE_URL@", baseUrl)
                    .replace("@AUTHORITY@", authority.strip());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
