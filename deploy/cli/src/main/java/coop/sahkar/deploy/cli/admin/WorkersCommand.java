package coop.sahkar.deploy.cli.admin;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.connect.OperatorOptions;
import coop.sahkar.deploy.cli.help.ActionHelp;
import coop.sahkar.deploy.cli.support.Json;
import coop.sahkar.deploy.cli.support.OutputOption;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.model.capacity.StatusFields;
import coop.sahkar.proto.v1.ExcludeWorkerRequest;
import coop.sahkar.proto.v1.ForgetWorkerRequest;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.WorkerHello;
import coop.sahkar.proto.v1.WorkerStatus;
import java.util.List;
import java.util.Map;
import java.util.Set;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code sahkar workers}. */
@Command(
        name = "workers",
        description = {
            "List workers and audits; exclude, readmit or forget a worker.",
            "",
            "Other workers recompute layers of each worker's shards as witnesses, at most once per pool.audit_interval_millis (see 'sahkar policy'). A worker that fails its own self-test, or disagrees with two witnesses that agree, is quarantined: its layers move to other workers, it earns nothing, and its recent earnings are withheld. It returns once it passes checks.",
            "",
            OperatorOptions.AUTH_HELP,
            "Listing needs no key.",
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar workers",
            "  sahkar workers readmit attic-pc               its memory was replaced",
            "  sahkar workers exclude attic-pc --reason 'garbled output'",
            "  sahkar workers forget old-laptop              it will not come back",
            "  sahkar policy set pool.audit_interval_millis=0        no audits"
        })
public final class WorkersCommand extends Subcommand {
    enum Action {
        @ActionHelp("List the workers, and the results of their audits.")
        LIST,
        @ActionHelp(
                value = {
                    "Exclude a worker, by its machine's name or its id.",
                    "The exclusion lasts until 'readmit', and also keeps out the account's new machines."
                },
                parameters = "WORKER",
                options = "--reason")
        EXCLUDE,
        @ActionHelp(
                value = "End an exclusion or a quarantine.",
                parameters = "WORKER",
                options = "--reason")
        READMIT,
        @ActionHelp(
                value = {
                    "Forget a worker that is gone for good.",
                    "A worker that has been offline for a day is forgotten automatically, unless a model is waiting for layers that only this worker holds. 'forget' also ends that wait."
                },
                parameters = "WORKER",
                options = "--reason")
        FORGET
    }

    @Mixin private OperatorOptions operator = new OperatorOptions(() -> this.reason);
    @Mixin private OutputOption output = new OutputOption();

    @Parameters(index = "0", paramLabel = "ACTION", arity = "0..1", defaultValue = "list")
    private Action action = Action.LIST;

    @Parameters(index = "1", paramLabel = "WORKER", arity = "0..1", defaultValue = "")
    private String worker = "";

    @Option(
            names = {"--reason", "--why"},
            paramLabel = "REASON",
            defaultValue = "",
            description =
                    "Why you make this change, for the public record. An excluded worker's donor sees it too.")
    private String reason = "";

    @Override
    public Integer call() {
        switch (action) {
            case LIST -> list();
            case EXCLUDE, READMIT -> excludeOrReadmit(action == Action.READMIT);
            case FORGET -> forget();
        }
        return ExitCode.OK;
    }

    private void list() {
        PoolStatus status = operator.status();
        output.print(
                out(),
                () -> {
                    Map<String, Object> fields = StatusFields.of(status);
                    fields.keySet().retainAll(Set.of("workers", "audits"));
                    return fields;
                },
                () -> StatusReport.workersAndAudits(status));
    }

    /** Prints the worker's new state; {@code message} is appended to the worker id. */
    private void printResult(String state, String message) {
        output.print(
                out(), () -> Json.object("worker", worker, "now", state), () -> worker + message);
    }

    private void forget() {
        ForgetWorkerRequest request =
                ForgetWorkerRequest.newBuilder().setWorkerId(requireWorkerId()).build();
        var _ = operator.call(stub -> stub.forgetWorker(request));
        printResult(
                "forgotten",
                " is forgotten. If it reconnects, it is admitted again with the shards on its disk.");
    }

    private String requireWorkerId() {
        if (worker.isEmpty()) {
            throw new CommandFailure(
                    ExitCode.USAGE, "Name the worker; 'sahkar workers' lists them.");
        }
        List<String> ids =
                operator.status().getWorkersList().stream()
                        .map(WorkerStatus::getHello)
                        .filter(hello ->
                                hello.getWorkerId().equals(worker)
                                        || hello.getName().equalsIgnoreCase(worker))
                        .map(WorkerHello::getWorkerId)
                        .toList();
        if (ids.isEmpty() || ids.contains(worker)) {
            return worker;
        }
        if (ids.size() > 1) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "Several machines are called %s; name one by its id: %s."
                            .formatted(worker, String.join(", ", ids)));
        }
        return ids.getFirst();
    }

    private void excludeOrReadmit(boolean readmit) {
        ExcludeWorkerRequest request =
                ExcludeWorkerRequest.newBuilder()
                        .setWorkerId(requireWorkerId())
                        .setReason(reason.isBlank() ? "an operator has decided so" : reason)
                        .setReadmit(readmit)
                        .build();
        var _ = operator.call(stub -> stub.excludeWorker(request));
        printResult(
                readmit ? "readmitted" : "excluded",
                readmit
                        ? " is readmitted; it reconnects within ten minutes, or immediately when restarted."
                        : " is excluded; its layers move to other workers, and its recent earnings are withheld.");
    }
}
