package coop.sahkar.donor;

import com.sun.jna.platform.win32.Kernel32;
import com.sun.jna.platform.win32.User32;
import com.sun.jna.platform.win32.WinUser;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Reads the time since the last keyboard or mouse input, which OSHI does not provide. */
final class InputIdleTime {
    private static final Logger LOG = LoggerFactory.getLogger(InputIdleTime.class);
    private static final Duration TIMEOUT = Duration.ofSeconds(2);

    /** A desktop may start after the worker, so missing sources are tried again this often. */
    private static final int READS_PER_SEARCH = 20;

    /** A command whose output has the idle time in the first group of {@code value}. */
    private record Probe(List<String> command, String value, ChronoUnit unit) {
        static Probe dbus(String service, String path, String method) {
            return new Probe(
                    List.of(
                            "gdbus",
                            "call",
                            "--session",
                            "--dest",
                            service,
                            "--object-path",
                            path,
                            "--method",
                            service + "." + method),
                    "uint\\d+ (\\d{1,18})",
                    ChronoUnit.MILLIS);
        }
    }

    private static final List<Probe> LINUX =
            List.of(
                    Probe.dbus(
                            "org.gnome.Mutter.IdleMonitor",
                            "/org/gnome/Mutter/IdleMonitor/Core",
                            "GetIdletime"),
                    Probe.dbus("org.freedesktop.ScreenSaver", "/ScreenSaver", "GetSessionIdleTime"),
                    new Probe(List.of("xprintidle"), "^(\\d{1,18})", ChronoUnit.MILLIS));
    private static final List<Probe> MACOS =
            List.of(
                    new Probe(
                            List.of("ioreg", "-r", "-d", "1", "-c", "IOHIDSystem"),
                            "HIDIdleTime\" = (\\d{1,18})",
                            ChronoUnit.NANOS));

    private final String system = System.getProperty("os.name");
    private final Map<String, String> environment;
    private final Path x11Sockets;
    private @Nullable WaylandIdle wayland;
    private List<Probe> working = List.of();
    private int reads;

    InputIdleTime() {
        this(System.getenv(), Path.of("/tmp/.X11-unix"));
    }

    InputIdleTime(Map<String, String> environment, Path x11Sockets) {
        this.environment = environment;
        this.x11Sockets = x11Sockets;
    }

    /** Returns empty on a desktop whose idle time cannot be read. */
    Optional<Duration> read() {
        if (system.startsWith("Windows")) {
            return readWindows();
        }
        boolean mac = system.startsWith("Mac");
        // A service that started at boot has no variable that names the desktop, so its sockets
        // count.
        Optional<Path> compositor =
                firstFile(
                        Path.of(environment.getOrDefault("XDG_RUNTIME_DIR", "/")), "wayland-\\d+");
        Optional<Duration> fromCompositor = compositor.flatMap(this::readWayland);
        if (fromCompositor.isPresent()) {
            return Optional.of(Collections.min(List.of(fromCompositor.get(), readTerminals())));
        }
        boolean search = working.isEmpty() && reads++ % READS_PER_SEARCH == 0;
        for (Probe probe : search ? (mac ? MACOS : LINUX) : working) {
            Optional<Duration> desktop = run(probe);
            if (desktop.isPresent()) {
                working = List.of(probe);
                return Optional.of(Collections.min(List.of(desktop.get(), readTerminals())));
            }
        }
        working = List.of();
        boolean hasDesktop =
                mac
                        || compositor.isPresent()
                        || firstFile(x11Sockets, "X\\d+").isPresent()
                        || environment.containsKey("DISPLAY")
                        || environment.containsKey("WAYLAND_DISPLAY");
        return hasDesktop ? Optional.empty() : Optional.of(readTerminals());
    }

    private Optional<Duration> readWayland(Path socket) {
        if (wayland == null || wayland.hasEnded()) {
            wayland = WaylandIdle.connect(socket);
        }
        return wayland.read();
    }

    private static Optional<Path> firstFile(Path folder, String pattern) {
        return Stream.ofNullable(folder.toFile().list())
                .flatMap(Stream::of)
                .filter(name -> name.matches(pattern))
                .sorted()
                .findFirst()
                .map(folder::resolve);
    }

    private static Optional<Duration> readWindows() {
        WinUser.LASTINPUTINFO input = new WinUser.LASTINPUTINFO();
        return User32.INSTANCE.GetLastInputInfo(input)
                ? Optional.of(
                        Duration.ofMillis(
                                Integer.toUnsignedLong(
                                        Kernel32.INSTANCE.GetTickCount() - input.dwTime)))
                : Optional.empty();
    }

    /** Typing updates a terminal's access time, on the console and over SSH. */
    private static Duration readTerminals() {
        Instant now = Instant.now();
        Instant latest = Instant.EPOCH;
        for (Map.Entry<String, String> devices :
                Map.of("/dev/pts", "[0-9]*", "/dev", "tty[1-9]").entrySet()) {
            try (DirectoryStream<Path> terminals =
                    Files.newDirectoryStream(Path.of(devices.getKey()), devices.getValue())) {
                for (Path terminal : terminals) {
                    Instant used =
                            Files.readAttributes(terminal, BasicFileAttributes.class)
                                    .lastAccessTime()
                                    .toInstant();
                    latest = used.isAfter(latest) && !used.isAfter(now) ? used : latest;
                }
            } catch (IOException e) {
                LOG.debug("cannot read the terminals in {}: {}", devices.getKey(), e.toString());
            }
        }
        return Duration.between(latest, now);
    }

    private static Optional<Duration> run(Probe probe) {
        return Programs.output(probe.command(), TIMEOUT)
                .map(Pattern.compile(probe.value())::matcher)
                .filter(Matcher::find)
                .map(value -> Duration.of(Long.parseLong(value.group(1)), probe.unit()));
    }
}
