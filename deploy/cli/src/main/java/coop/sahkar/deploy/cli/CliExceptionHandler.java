package coop.sahkar.deploy.cli;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.client.InferenceException;
import coop.sahkar.deploy.cli.connect.ConnectionDiagnosis;
import coop.sahkar.deploy.cli.connect.PoolOptions;
import coop.sahkar.deploy.cli.support.DiskFullErrors;
import coop.sahkar.deploy.cli.support.Logging;
import coop.sahkar.deploy.cli.support.ResourceScope;
import coop.sahkar.deploy.cli.support.UsageErrors;
import coop.sahkar.proto.SpokenStatus;
import coop.sahkar.proto.tls.IdentityException;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.io.PrintWriter;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import picocli.CommandLine;
import picocli.CommandLine.IExecutionExceptionHandler;
import picocli.CommandLine.IParameterExceptionHandler;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.ParseResult;

/** Reports any failure as a one-line message and an exit code; {@code -vv} adds the stack trace. */
final class CliExceptionHandler implements IExecutionExceptionHandler, IParameterExceptionHandler {
    private static final int MAX_CAUSES = 16;
    private static final String SIGN_IN =
            "Sign this machine in with 'sahkar join LINK' and a device link from your account page or from 'sahkar member link' on a signed-in machine, or set SAHKAR_API_KEY. A worker's install command does not sign you in.";

    /** What the gateway tells HTTP clients, which is no help on the command line. */
    private static final Pattern HEADER_ADVICE =
            Pattern.compile("; send one as 'Authorization: Bearer [^']*'\\.?");

    @Override
    public int handleExecutionException(
            Exception failure, CommandLine command, ParseResult parsed) {
        return report(withDiagnosis(failure, command.getCommandSpec()), command.getErr());
    }

    /**
     * Replaces a full-disk, proxy or unreachable-pool failure with a more specific local diagnosis.
     */
    private static Exception withDiagnosis(Exception failure, CommandSpec command) {
        String message = failure.getMessage();
        if (message != null && DiskFullErrors.lacksPath(message)) {
            return new CommandFailure(
                    exitCode(failure),
                    DiskFullErrors.withFullFolders(
                            message, DiskFullErrors.writeFolders(command, System.getenv())),
                    failure);
        }
        Optional<String> proxy = ConnectionDiagnosis.findProxy(failedAddresses(failure, command));
        if (proxy.isPresent()) {
            return new CommandFailure(exitCode(failure), proxy.get(), failure);
        }
        Matcher header = HEADER_ADVICE.matcher(errorMessage(failure));
        // A suspension is unauthorized too, but no other key ends it.
        boolean lacksKey =
                failure instanceof InferenceException.Unauthorized
                        && Status.fromThrowable(failure).getCode() != Status.Code.PERMISSION_DENIED;
        if (header.find() || lacksKey) {
            return new CommandFailure(
                    exitCode(failure), header.replaceFirst(".") + " " + SIGN_IN, failure);
        }
        return failure instanceof InferenceException.Unreachable
                ? PoolOptions.find(command)
                        .<Exception>map(CliExceptionHandler::diagnoseUnreachable)
                        .orElse(failure)
                : failure;
    }

    /** The coordinators at which a join or a call failed below gRPC, as it does at a proxy. */
    private static List<CoordinatorAddress> failedAddresses(
            Exception failure, CommandSpec command) {
        Throwable cause = failure;
        for (int i = 0; cause != null && i < MAX_CAUSES; i++, cause = cause.getCause()) {
            if (cause instanceof IdentityException join) {
                return join.unreachable().stream().map(CoordinatorAddress::parse).toList();
            }
            if (cause instanceof InferenceException.PoolFault
                    || (cause instanceof StatusRuntimeException call
                            && call.getStatus().getCode() == Status.Code.INTERNAL)) {
                return PoolOptions.find(command).map(PoolOptions::addresses).orElse(List.of());
            }
        }
        return List.of();
    }

    private static CommandFailure diagnoseUnreachable(PoolOptions pool) {
        return ConnectionDiagnosis.failure(pool.addresses(), pool.transport(), null);
    }

    /** Prints the error and returns its exit code. */
    int report(Throwable failure, PrintWriter err) {
        if (ResourceScope.isJvmShuttingDown()) {
            return ExitCode.INTERRUPTED;
        }
        err.println("sahkar: " + errorMessage(failure));
        if (Logging.showsStackTraces()) {
            failure.printStackTrace(err);
        }
        err.flush();
        return exitCode(failure);
    }

    @Override
    public int handleParseException(ParameterException failure, String[] args) {
        PrintWriter err = failure.getCommandLine().getErr();
        err.println("sahkar: " + UsageErrors.message(failure, List.of(args)));
        err.flush();
        return ExitCode.USAGE;
    }

    private static int exitCode(Throwable failure) {
        return switch (failure) {
            case CommandFailure e -> e.exitCode();
            case InferenceException e -> exitCode(e);
            case StatusRuntimeException e when e.getStatus().getCode() == Status.Code.UNAVAILABLE ->
                    ExitCode.UNREACHABLE;
            default -> ExitCode.FAILED;
        };
    }

    private static int exitCode(InferenceException failure) {
        return switch (failure) {
            case InferenceException.Unreachable _ -> ExitCode.UNREACHABLE;
            case InferenceException.ModelIncomplete _ -> ExitCode.MODEL_INCOMPLETE;
            case InferenceException.ModelNotFound _ -> ExitCode.MODEL_NOT_FOUND;
            case InferenceException.Overloaded _ -> ExitCode.OVERLOADED;
            case InferenceException.Cancelled _ -> ExitCode.INTERRUPTED;
            case InferenceException.InvalidRequest _,
                    InferenceException.ContextLengthExceeded _,
                    InferenceException.Lost _,
                    InferenceException.DeadlineExceeded _,
                    InferenceException.Unauthorized _,
                    InferenceException.PoolFault _ ->
                    ExitCode.FAILED;
        };
    }

    private static String errorMessage(Throwable failure) {
        String message =
                switch (failure) {
                    case StatusRuntimeException call -> SpokenStatus.of(call.getStatus());
                    case Error error -> "Internal error in Sahkar or its installation: " + error;
                    default -> failure.getMessage();
                };
        return message == null || message.isBlank()
                ? failure.getClass().getSimpleName() + "; run again with -vv for a stack trace"
                : message;
    }
}
