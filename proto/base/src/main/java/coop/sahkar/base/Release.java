package coop.sahkar.base;

import coop.sahkar.base.process.SahkarHome;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * A release of Sahkar, as nodes report it to each other.
 *
 * @param name such as {@code 0.2.0+202612301228.827afeb4}: the version, and a build id of the
 *     commit's time and hash; another node may send any text
 */
public record Release(String name) {
    /** The file with a distribution's name, which the build writes. */
    public static final String FILE = "lib/release.txt";

    private static final Pattern NAME =
            Pattern.compile("(\\d{1,9})\\.(\\d{1,9})\\.(\\d{1,9})(?:\\+(\\d{12})?[\\w.-]{0,64})?");

    private static final Release CURRENT = of(SahkarHome.folderOrNull());

    /** The release that is running. */
    public static Release current() {
        return CURRENT;
    }

    /** The release of a distribution's folder; without a build id if it is unknown. */
    public static Release of(@Nullable Path distribution) {
        try {
            if (distribution != null) {
                return new Release(Files.readString(distribution.resolve(FILE)).strip());
            }
        } catch (IOException _) {
            // Tests and IDEs run without a distribution.
        }
        return new Release(
                Objects.requireNonNullElse(
                        Release.class.getPackage().getImplementationVersion(), "development"));
    }

    public String version() {
        return name.replaceFirst("\\+.*", "");
    }

    /** Empty for the releases before 0.2.0. */
    public String buildId() {
        return name.replaceFirst("^[^+]*\\+?", "");
    }

    /** Compares the versions, and then the commits' times. False if either name is malformed. */
    public boolean isNewerThan(Release other) {
        Matcher own = NAME.matcher(name);
        Matcher others = NAME.matcher(other.name);
        if (!own.matches() || !others.matches()) {
            return false;
        }
        int parts = own.group(4) == null || others.group(4) == null ? 3 : 4;
        return Arrays.compare(numbers(own, parts), numbers(others, parts)) > 0;
    }

    private static long[] numbers(Matcher name, int count) {
        return IntStream.rangeClosed(1, count)
                .mapToLong(group -> Long.parseLong(name.group(group)))
                .toArray();
    }

    @Override
    public String toString() {
        return name;
    }
}
