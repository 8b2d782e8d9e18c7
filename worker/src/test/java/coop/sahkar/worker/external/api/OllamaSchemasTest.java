package coop.sahkar.worker.external.api;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class OllamaSchemasTest {
    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '`',
            textBlock =
                    """
                    {'type':'object'}                                            | true
                    {'properties':{'pattern':{'type':'integer','minimum':0}}}    | true
                    {'$defs':{'a':{'enum':[1]}},'items':{'$ref':'#/$defs/a'}}    | true
                    {'properties':{'a':{'type':'string','pattern':'^(?!a)b$'}}}  | false
                    {'anyOf':[{'type':'number','maximum':1}]}                    | false
                    {'type':'string','format':'email'}                           | false
                    {'type':'string','maxLength':100000}                         | false
                    {'$ref':'https://example.org/schema'}                        | false
                    """)
    void onlyKnownKeywordsReachOllama(String schema, boolean enforced) {
        assertThat(OllamaSchemas.isEnforced(MockEngine.json(schema))).isEqualTo(enforced);
    }
}
