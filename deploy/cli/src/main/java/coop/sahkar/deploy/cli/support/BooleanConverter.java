package coop.sahkar.deploy.cli.support;

import coop.sahkar.governance.SettingParser;
import picocli.CommandLine.TypeConversionException;

/** Parses the value of a boolean flag that is set in the environment or the settings file. */
public final class BooleanConverter {
    private BooleanConverter() {}

    public static boolean parse(String text) {
        return SettingParser.parseBoolean(text)
                .orElseThrow(
                        () -> new TypeConversionException("'" + text + "' is neither yes nor no"));
    }
}
