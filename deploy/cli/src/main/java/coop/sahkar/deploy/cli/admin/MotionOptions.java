package coop.sahkar.deploy.cli.admin;

import coop.sahkar.governance.vote.Motion;
import java.util.List;
import java.util.stream.Stream;
import picocli.CommandLine.Option;

/** The options of {@code sahkar vote propose} for proposals that are not about the policy. */
final class MotionOptions {
    @Option(
            names = "--publish",
            paramLabel = "MODEL",
            description =
                    "propose: publish a model: hf.co/USER/REPO:Q4_K_M, a file in the coordinator's --publish-from folder, or a model id.")
    private String publish = "";

    @Option(
            names = "--replace",
            paramLabel = "MODEL",
            description =
                    "propose: like --publish, but the model takes its name from the published one, once it is ready.")
    private String replace = "";

    @Option(names = "--withdraw", paramLabel = "MODEL", description = "propose: withdraw a model.")
    private String withdraw = "";

    @Option(
            names = "--admit",
            paramLabel = "NAMES",
            description = "propose: give these accounts a vote.")
    private String admit = "";

    @Option(
            names = "--expel",
            paramLabel = "NAME",
            description = "propose: take a member's vote and API keys.")
    private String expel = "";

    @Option(
            names = "--appoint",
            paramLabel = "NAME",
            description = "propose: make a member an operator.")
    private String appoint = "";

    @Option(
            names = "--recall",
            paramLabel = "NAME",
            description = "propose: take the operator role from an account.")
    private String recall = "";

    @Option(
            names = "--overturn",
            paramLabel = "ENTRY",
            description = "propose: undo an operator's action, by its index in 'sahkar record'.")
    private String overturn = "";

    @Option(
            names = "--approve-key",
            paramLabel = "NAME[:DEVICE]",
            description =
                    "propose: approve a member's new signing key. Confirm the device id with them first.")
    private String approveKey = "";

    List<Motion> given() {
        return Stream.of(
                        new Motion(Motion.Kind.PUBLISH, publish),
                        new Motion(Motion.Kind.REPLACE, replace),
                        new Motion(Motion.Kind.WITHDRAW, withdraw),
                        new Motion(Motion.Kind.ADMIT, admit),
                        new Motion(Motion.Kind.EXPEL, expel),
                        new Motion(Motion.Kind.APPOINT, appoint),
                        new Motion(Motion.Kind.RECALL, recall),
                        new Motion(Motion.Kind.OVERTURN, overturn),
                        new Motion(Motion.Kind.APPROVE_KEY, approveKey))
                .filter(motion -> !motion.subject().isBlank())
                .toList();
    }
}
