package coop.sahkar.deploy.cli;

import coop.sahkar.governance.SettingParser;
import picocli.CommandLine.TypeConversionException;

/**
 * Whether an option is set that takes no value on the command line, as people write it elsewhere.
 */
final class BooleanConverter {
    private BooleanConverter() {}

    static boolean read(String written) {
        return SettingParser.yesOrNo(written)
                .orElseThrow(() ->
                        new TypeConversionException("'" + written + "' is neither yes nor no"));
    }
}
