package coop.sahkar.deploy.e2e;

import coop.sahkar.testing.SystemStage;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.TestFactory;

/**
 * Each family's output format, through llama.cpp's tokenizer, a real chat template, two stages and
 * the gateway. {@code model_output_checks.py} writes a scripted model for each case in {@code
 * model-outputs.json}, and checks the responses.
 */
@SystemStage
class ModelOutputIT extends WithPool {
    @Override
    void populate(InProcessPool empty) throws Exception {
        ScriptedModels.populate(empty, ScriptedModels.STAGES);
    }

    @TestFactory
    Stream<DynamicTest> reasoningContentAndToolCallsAreParsed() throws Exception {
        return new ScriptedModels(pool(), "model-outputs.json").write();
    }
}
