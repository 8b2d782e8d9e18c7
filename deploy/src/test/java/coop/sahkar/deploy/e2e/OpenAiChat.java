package coop.sahkar.deploy.e2e;

import com.openai.client.OpenAIClient;
import com.openai.client.okhttp.OpenAIOkHttpClient;
import com.openai.models.chat.completions.ChatCompletionCreateParams;

/** A member's program: asks a pool's first model one question, with OpenAI's Java SDK. */
public final class OpenAiChat {
    private OpenAiChat() {}

    /** Takes the base URL, the API key and the question, and prints the response. */
    public static void main(String[] arguments) {
        OpenAIClient client =
                OpenAIOkHttpClient.builder().baseUrl(arguments[0]).apiKey(arguments[1]).build();
        try {
            ChatCompletionCreateParams request =
                    ChatCompletionCreateParams.builder()
                            .model(client.models().list().data().getFirst().id())
                            .addUserMessage(arguments[2])
                            .temperature(0)
                            .maxCompletionTokens(24)
                            .build();
            client.chat().completions().create(request).choices().stream()
                    .flatMap(choice -> choice.message().content().stream())
                    .forEach(System.out::println);
        } finally {
            client.close();
        }
    }
}
