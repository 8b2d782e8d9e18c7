package coop.sahkar.deploy.e2e;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/**
 * Every option of the commands that run a node, by how it is remembered. A row is an option, and
 * after {@code =} a value that is not its default.
 */
final class OptionTable {
    /**
     * An option that is part of a node's state.
     *
     * @param file where the state is, below the data folder
     * @param given what that file holds while the option is in force, and only then
     */
    record State(String argument, String file, String given) {}

    private static final List<String> COORDINATOR =
            List.of(
                    "--acme",
                    "--acme-ca=/ca.pem",
                    "--acme-directory=https://ca.test/dir",
                    "--acme-email=operator@example.org",
                    "--backup=/backups",
                    "--backup-command=cat > \"${SAHKAR_BACKUP}.copy\" # a,b\\c",
                    "--cors-origin=https://a.test,https://b.test",
                    "--expose-without-encryption",
                    "--local-port=8000",
                    "--model-alias=claude-*=tiny,gpt=large",
                    "--model-disk=1G",
                    "--no-acme",
                    "--no-cors",
                    "--no-route-headers",
                    "--public-visibility=none",
                    "--publish-from=/models,/more models",
                    "--redirect-port=8080",
                    "--relay-budget=1G",
                    "--timeout-factor=3",
                    "--tls-cert=/chain.pem",
                    "--tls-key=/key.pem",
                    "--trusted-proxy=localhost, 10.0.0.0/24",
                    "--tunnel=proxy",
                    "--webhook=https://hooks.test/topic");

    private static final List<String> HOME =
            List.of(
                    "--download-backend=no",
                    "--engine=http://engine.test:11434",
                    "--engine-key=hooks.test",
                    "--engine-key-file=/key",
                    "--engine-model=qwen3:8b=qwen3,a=b",
                    "--engine-slots=4");

    /** The options in the options file, by command. */
    static final Map<String, List<String>> SAVED =
            Map.of(
                    "coordinator", COORDINATOR,
                    "coordinator init", COORDINATOR,
                    "coordinator join", COORDINATOR,
                    "home", HOME,
                    "worker",
                            Stream.concat(
                                            HOME.stream(),
                                            Stream.of(
                                                    "--codec=F32,Q8",
                                                    "--drain-timeout=2m",
                                                    "--expert-layout=cache",
                                                    "--expose-without-encryption",
                                                    "--llama=/llama",
                                                    "--metrics=127.0.0.1:9100",
                                                    "--owner=commons",
                                                    "--port-mapping",
                                                    "--relay=always",
                                                    "--timeout-factor=3"))
                                    .toList());

    static final List<State> COORDINATOR_STATE =
            List.of(
                    new State("--public=pool.test:8443", "coordinator/public-address", "pool.test"),
                    new State("--listen=127.0.0.1:8001", "coordinator/addresses", ":8001"),
                    new State("--advertise=own.test:8002", "coordinator/addresses", "own.test"),
                    new State("--host=extra.test", RememberedOptionsIT.CERTIFICATE, "extra.test"),
                    new State("--raft-listen=127.0.0.1:8003", "coordinator/surroundings", "8003"));

    private static final List<State> LIMITS =
            Stream.of(
                            "auto-upgrade=yes",
                            "cache-disk=1G",
                            "daily-writes=50G",
                            "disk=2G",
                            "gpu=off",
                            "gpu-cards=Vulkan1",
                            "hours=Mon-Sun",
                            "keep-awake=no",
                            "log-disk=1G",
                            "memory=1G",
                            "models=tiny",
                            "monthly-traffic=200G",
                            "name=Kitchen",
                            "on-battery=pause",
                            "refuse-models=large",
                            "threads=1",
                            "unload-idle=30m",
                            "upload=10Mbit/s",
                            "vram=1G",
                            "when-idle=10m")
                    .map(limit -> new State("--" + limit, "worker/controls", "\n" + limit))
                    .toList();

    static final List<State> WORKER_STATE =
            withLimits(
                    new State("--listen=127.0.0.1:8004", "worker/addresses", ":8004"),
                    new State("--advertise=localhost", "worker/addresses", "localhost"));

    static final List<State> HOME_STATE =
            withLimits(
                    new State("--public=home.test:8443", "coordinator/home", "home.test"),
                    new State("--tunnel=proxy", "coordinator/home", "tunnel=proxy"),
                    new State("--port=8005", "coordinator/home", "\nport=8005"),
                    new State("--local-port=8007", "coordinator/home", "local-port=8007"),
                    new State("--no-worker", "coordinator/home", "lends=false"),
                    new State("--ollama=yes", "coordinator/home", "ollama=true"),
                    new State("--publish-from=.", "coordinator/home", "publish-from=/"),
                    new State("--raft-listen=127.0.0.1:8003", "coordinator/surroundings", "8003"));

    /** Options of the state that have tests of their own, since they need a start of their own. */
    static final List<String> OTHER_STATE = List.of("--coordinator", "--gpu-layers", "--lend");

    /** These name what the first start creates. */
    static final List<String> FIRST_START = List.of("--id", "--account", "--name", "--open");

    /** Only tokens, actions, test switches and the places of files may be listed here. */
    static final List<String> NOT_REMEMBERED =
            List.of(
                    "--ca",
                    "--config",
                    "--data",
                    "--engine-ports",
                    "--exit-with-parent",
                    "--for-home",
                    "--join",
                    "--join-only",
                    "--no-draft",
                    "--speed",
                    "--unset",
                    "--verbose");

    private OptionTable() {}

    private static List<State> withLimits(State... own) {
        List<State> all = new ArrayList<>(LIMITS);
        all.addAll(List.of(own));
        return List.copyOf(all);
    }

    static List<State> state(String command) {
        return switch (command) {
            case "worker" -> WORKER_STATE;
            case "home" -> HOME_STATE;
            default -> COORDINATOR_STATE;
        };
    }

    /** The option of a row, with its dashes. */
    static String name(String argument) {
        return argument.replaceFirst("=.*", "");
    }
}
