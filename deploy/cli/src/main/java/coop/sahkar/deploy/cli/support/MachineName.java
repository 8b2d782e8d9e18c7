package coop.sahkar.deploy.cli.support;

import coop.sahkar.proto.Limits;
import java.io.IOException;
import java.net.InetAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/** Chooses the name under which members see a machine whose donor has set none. */
public final class MachineName {
    private static final String GENERATED_ID = "w-[a-z0-9]{8}";

    private MachineName() {}

    /**
     * Returns the host name; empty if the donor chose the worker's id, or there is no usable one.
     */
    public static String byDefault(@Nullable String workerId) {
        if (workerId != null && !workerId.matches(GENERATED_ID)) {
            return "";
        }
        String name = hostName().replaceFirst("\\..*", "");
        return name.matches(Limits.MACHINE_NAME) && !name.equals("localhost") ? name : "";
    }

    /** Linux is asked directly, because the JDK's way waits for a DNS lookup. */
    public static String hostName() {
        Path linux = Path.of("/proc/sys/kernel/hostname");
        try {
            return Files.isReadable(linux)
                    ? Files.readString(linux).strip()
                    : InetAddress.getLocalHost().getHostName();
        } catch (IOException _) {
            return "";
        }
    }
}
