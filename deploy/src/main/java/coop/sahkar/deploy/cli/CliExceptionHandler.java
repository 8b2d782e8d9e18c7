package coop.sahkar.deploy.cli;

import coop.sahkar.client.InferenceException;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.io.PrintWriter;
import java.util.List;
import picocli.CommandLine;
import picocli.CommandLine.IExecutionExceptionHandler;
import picocli.CommandLine.IParameterExceptionHandler;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.ParseResult;

/** One sentence for whatever goes wrong; a stack trace only for those who ask with {@code -vv}. */
final class CliExceptionHandler implements IExecutionExceptionHandler, IParameterExceptionHandler {

    @Override
    public int handleExecutionException(
            Exception failure, CommandLine command, ParseResult parsed) {
        return report(explained(failure, command.getCommandSpec()), command.getErr());
    }

    /** What can be looked at here says more than what went wrong. */
    private static Exception explained(Exception failure, CommandSpec command) {
        String said = failure.getMessage();
        if (said != null && DiskFullErrors.unnamed(said)) {
            return new CommandFailure(
                    exitCode(failure),
                    DiskFullErrors.named(said, DiskFullErrors.places(command, System.getenv())),
                    failure);
        }
        return failure instanceof InferenceException.Unreachable
                ? PoolOptions.of(command)
                        .<Exception>map(CliExceptionHandler::unanswered)
                        .orElse(failure)
                : failure;
    }

    private static CommandFailure unanswered(PoolOptions pool) {
        return ConnectionDiagnosis.failure(pool.addresses(), pool.transport(), null);
    }

    /** Says what went wrong and returns the exit code for it. */
    int report(Throwable failure, PrintWriter err) {
        if (ResourceScope.endsFromOutside()) {
            return ExitCode.INTERRUPTED;
        }
        err.println("sahkar: " + sentence(failure));
        if (Logging.stackTraces()) {
            failure.printStackTrace(err);
        }
        err.flush();
        return exitCode(failure);
    }

    @Override
    public int handleParseException(ParameterException failure, String[] args) {
        PrintWriter err = failure.getCommandLine().getErr();
        err.println("sahkar: " + UsageErrors.sentence(failure, List.of(args)));
        err.flush();
        return ExitCode.USAGE;
    }

    private static int exitCode(Throwable failure) {
        return switch (failure) {
            case CommandFailure known -> known.exitCode();
            case InferenceException known -> ExitCode.of(known);
            case StatusRuntimeException known
                    when known.getStatus().getCode() == Status.Code.UNAVAILABLE ->
                    ExitCode.UNREACHABLE;
            default -> ExitCode.FAILED;
        };
    }

    private static String sentence(Throwable failure) {
        String message =
                switch (failure) {
                    case StatusRuntimeException call -> call.getStatus().getDescription();
                    case Error broken -> "A fault in Sahkar or its installation: " + broken;
                    default -> failure.getMessage();
                };
        return message == null || message.isBlank()
                ? failure.getClass().getSimpleName() + "; run again with -vv to see where"
                : message;
    }
}
