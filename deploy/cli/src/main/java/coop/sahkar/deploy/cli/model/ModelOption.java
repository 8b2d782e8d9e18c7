package coop.sahkar.deploy.cli.model;

import picocli.CommandLine.Option;

/** The {@code --model} option. */
public final class ModelOption {
    @Option(
            names = {"-m", "--model"},
            paramLabel = "NAME",
            defaultValue = "",
            description = {
                "The model's name or id. May be left out when the pool has only one; a home pool takes the one that was used or added last.",
                "A hub model such as hf.co/USER/REPO:Q4_K_M is published first if the pool does not have it."
            })
    private String name = "";

    /** The name as given; empty for the pool's only model. */
    public String name() {
        return name;
    }
}
