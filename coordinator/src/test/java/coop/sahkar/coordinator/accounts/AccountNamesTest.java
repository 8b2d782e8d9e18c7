package coop.sahkar.coordinator.accounts;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class AccountNamesTest {
    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "' Asha  Devi '|asha-devi",
                "आशा देवी|asha-devi",
                "चित्रा|chitra",
                "कमल २|kamal-2",
                "Bélà|bela",
                "Þóra|thora",
                "ॲलिस|elis",
                "மீனா|mina",
                "Наташа Ильина|natasha-ilina",
                "王伟|wang-wei",
                "김민수|gimminsu",
                "محمد|mhmd",
                "សុខ|sakha",
                "O’Brien|obrien",
                "Dr. Asha D.|dr-asha-d",
                "@asha|asha",
                "asha@example.org|asha@example.org"
            })
    void convertsTypedNames(String typed, String expected) {
        assertThat(AccountNames.normalize(typed)).isEqualTo(expected);
    }
}
