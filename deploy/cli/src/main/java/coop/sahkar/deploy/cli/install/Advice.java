package coop.sahkar.deploy.cli.install;

import coop.sahkar.donor.install.DonorInstallation;

/**
 * Every text of a donor's commands that names a command of the full distribution, with its
 * replacement for a {@link DonorInstallation}.
 */
public enum Advice {
    FIRST_STEPS(
            """
            Try it:         sahkar demo "What is a worker?"
            Found a pool:   sahkar home MODEL.gguf\
            """,
            """
            Lend this machine:   sahkar worker
            Use the pool:        sahkar chat\
            """),
    START_COORDINATOR("start it ('sahkar coordinator')", "ask the pool's operator to start it"),
    ADD_COORDINATOR("sahkar coordinator join --help shows how", "the pool's operator can do that"),
    REMOVE_COORDINATOR("sahkar coordinator remove", "ask the pool's operator to remove"),
    START_HOME("start it ('sahkar home' on its PC)", "ask the pool's operator to start it"),
    OPEN_LOCAL_POOL(
            "stop it, and run 'sahkar home' there", "ask the pool's operator to open it to others"),
    START_REMOTE_COORDINATOR(
            "sahkar coordinator, on its machine; for a home pool, sahkar home",
            "ask the pool's operator to start it"),
    CHECK_MAJORITY(
            "check with 'sahkar coordinator status' whether it reaches a majority",
            "ask the pool's operator whether it reaches a majority"),
    RESTORE_MAJORITY(
            "start the coordinators that are down; 'sahkar coordinator status' lists them, and 'sahkar coordinator recover' helps if they are lost for good",
            "ask the pool's operator to start the coordinators that are down"),
    FIND_STOPPED_COORDINATORS(
            "sahkar coordinator status; start those that are down, or see sahkar coordinator recover --help if a majority is lost for good",
            "ask the pool's operator to start those that are down"),
    BACK_UP(
            "sahkar coordinator backup FILE; see --backup for daily backups",
            "make one with the installation that runs the coordinator"),
    ENCRYPT(
            "Encrypt the pool ('sahkar home'; on a server, 'sahkar coordinator init'), join one (--join FILE)",
            "Join a co-operative (--join FILE)"),
    UPGRADE("install that release here too; docs/upgrade.md has the order", "sahkar upgrade"),
    SERVICE_COMMANDS("'worker', 'coordinator' or 'home'", "'worker'");

    private final String full;
    private final String donor;

    Advice(String full, String donor) {
        this.full = full;
        this.donor = donor;
    }

    /** The text for the running copy of Sahkar. */
    public String text() {
        return DonorInstallation.current().isPresent() ? donor : full;
    }

    /** The text for a copy from a pool's installer. */
    public String donorText() {
        return donor;
    }
}
