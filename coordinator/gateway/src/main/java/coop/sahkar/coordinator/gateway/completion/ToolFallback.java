package coop.sahkar.coordinator.gateway.completion;

import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.completion.CompletionDispatcher.Call;
import coop.sahkar.coordinator.gateway.core.ModelResolver;
import coop.sahkar.coordinator.gateway.http.Callers;
import coop.sahkar.coordinator.gateway.request.OpenAiRequest;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.ModelStatus;
import java.util.List;
import java.util.Optional;

/**
 * Drops a guest's or visitor's optional tools when only guests' workers can run the model. Front
 * ends add tools to every chat, and those workers may not make calls without consent.
 */
public final class ToolFallback {
    private ToolFallback() {}

    /** Returns the call to run. If it has lost its tools, the context's caller is updated too. */
    public static Call apply(Call call, ServiceRequestContext context, ModelResolver models) {
        GenerateRequest generate = call.request().generate();
        Optional<Caller> caller = Callers.of(context).withoutTools();
        if (caller.isEmpty()
                || hasBegunWithTools(generate)
                || !needsGuests(generate.getModel(), models)) {
            return call;
        }
        Optional<OpenAiRequest> request = call.request().withoutTools();
        if (request.isEmpty()) {
            return call;
        }
        Callers.update(context, _ -> caller.get());
        return new Call(request.get(), call.defaults(), call.truncates(), call.format());
    }

    /**
     * A tool's result, such as a file that an agent has read, was meant for members' workers. A
     * resumed response may be in the middle of a call.
     */
    private static boolean hasBegunWithTools(GenerateRequest request) {
        return request.hasResume()
                || request.getChat().getMessagesList().stream()
                        .anyMatch(message -> message.getRole().equals("tool"));
    }

    /** An alias keeps its tools if members' workers can run any of its models. */
    private static boolean needsGuests(String name, ModelResolver models) {
        List<String> aliased = models.aliasModels(name);
        List<ModelStatus> candidates =
                aliased.isEmpty() ? models.find(name) : models.published(aliased);
        return candidates.stream().anyMatch(ModelStatus::getNeedsAnyone)
                && candidates.stream()
                        .noneMatch(model ->
                                ModelResolver.canRun(model)
                                        && !model.getNeedsAnyone()
                                        && !model.getEncoder());
    }
}
