package coop.sahkar.deploy.cli.doctor;

import coop.sahkar.deploy.cli.doctor.Finding.Scope;
import coop.sahkar.deploy.cli.install.Advice;
import coop.sahkar.proto.NetworkErrors;
import java.util.Locale;

/**
 * The problems that {@code sahkar doctor} can report. Programs and translations rely on {@link
 * #code()}; a name in braces is a placeholder for that value of a {@link Finding}. Codes and
 * placeholder names must not change once released.
 */
public enum FindingType {
    DISK_FULL(
            "The disk of {folder} is full: {free_bytes} are free",
            "free some space there, or lend less: sahkar worker --disk SIZE"),
    DISK_FILLS("The disk of {folder} is almost full: {free_bytes} are free", DISK_FULL.remedy),
    CLOCK_AHEAD(
            "This machine's clock is {off_millis} ahead of that of coordinator {coordinator}; tickets and certificates depend on it",
            "timedatectl set-ntp true"),
    CLOCK_BEHIND(
            "This machine's clock is {off_millis} behind that of coordinator {coordinator}; tickets and certificates depend on it",
            CLOCK_AHEAD.remedy),
    CERTIFICATE_EXPIRED(
            "The certificate of {node} expired on {day}",
            "make sure that the node runs and can reach a coordinator that has the CA key; renewal is then automatic"),
    CERTIFICATE_ENDS(
            "The certificate of {node} expires on {day} and has not been renewed",
            CERTIFICATE_EXPIRED.remedy),
    CERTIFICATE_REFUSED(
            "The pool refuses the certificate of {node}: it was revoked, or belongs to another pool",
            "if it may join again: delete the folder {folder}, and start it once with a new token, --join FILE"),
    UNREADABLE("{reason}", "make it readable for the coordinator's user"),
    UNANSWERED("{reason}", "sahkar doctor --coordinator HOST:PORT"),
    COORDINATOR_SILENT(
            "The coordinator at {address} does not answer", Advice.START_REMOTE_COORDINATOR.text()),
    NO_MAJORITY(
            Scope.POOL,
            "Coordinator {coordinator} cannot reach a majority of the coordinators",
            Advice.FIND_STOPPED_COORDINATORS.text()),
    OWN_WORKER_EXCLUDED(
            Scope.POOL,
            "This machine's worker {machine} is excluded: {reason}",
            "sahkar workers readmit {worker}, once the cause is fixed"),
    WORKER_EXCLUDED(
            Scope.POOL, "Worker {machine} is excluded: {reason}", OWN_WORKER_EXCLUDED.remedy),
    WORKER_QUARANTINED(
            Scope.POOL,
            "Worker {machine} is {reason}",
            "on its machine, test the memory, undo any overclocking and update the drivers; it returns once it passes checks"),
    WORKER_DISPUTED(
            Scope.POOL,
            "Worker {machine} may compute wrong results: {reason}",
            "sahkar worker, on another machine, to settle it; or sahkar workers exclude {worker}"),
    BLOCKS_UNSERVED(
            Scope.POOL, "No worker serves layers {blocks} of {model} ({reason})", "sahkar worker"),
    BLOCKS_AT_ONE_WORKER(
            Scope.POOL,
            "Only one worker serves layers {blocks} of {model}: if it leaves, the model is unavailable",
            "sahkar worker, on one more machine"),
    MODEL_LOADING(
            Scope.POOL,
            "Model {model} is loading ({reason})",
            "wait; sahkar status shows the progress"),
    MODEL_NEVER_RAN(
            Scope.POOL,
            "Model {model} has not run yet ({reason})",
            "fix that, or remove it at once: sahkar models withdraw {model}"),
    CONTEXT_REDUCED(
            Scope.POOL,
            "Model {model} has a context of {tokens} tokens instead of {wanted_tokens}, which need {missing_bytes} more memory",
            "lend more memory, or accept it: sahkar models context {model} {tokens}"),
    MODEL_FILE(
            Scope.POOL, "Model {model}: {reason}", "make the file readable, or publish it again"),
    MODEL_FAILING(
            "Model {model} failed on every route: {reason}",
            "check the model file and publish an intact copy; if it is intact, restart the worker named"),
    WORKER_PROBLEM(
            "This machine's worker reports: {reason}",
            "see logs/worker.log in its data folder for details"),
    WORKER_RESTLESS(
            "Worker {machine} keeps reconnecting: {times} times in the last hour",
            "check logs/worker.log in its data folder, and its network"),
    WORKER_DROPS_PACKETS(
            Scope.POOL,
            "The line of worker {machine} drops large packets, so requests through it fail",
            NetworkErrors.LARGE_PACKETS_REMEDY),
    WORKER_UNREACHABLE(
            Scope.POOL,
            "Other machines cannot reach this machine's worker at {address}",
            "open that port, or start it with --advertise HOST"),
    WORKER_RELAYED(
            WORKER_UNREACHABLE.message + "; every token goes through a relay",
            WORKER_UNREACHABLE.remedy),
    WORKER_AT_LOOPBACK(
            "This machine's worker listens at {address}, which other machines cannot reach; every token goes through a relay",
            "start it with --listen ADDRESS:7400, at an address of this machine that others reach"),
    MEMORY_PROMISED(
            "This machine's worker offers {promised_bytes} of memory, but the machine has {memory_bytes}",
            "restart it with a smaller --memory, or without that option"),
    COORDINATOR_VERSION(
            "Coordinator {coordinator} runs sahkar {version}, and this is {own_version}",
            "install the newer version on both, one node at a time"),
    WORKER_VERSION(
            "{workers} sahkar {version}, and this is {own_version}",
            "install the newer version there, one node at a time"),
    WORKER_FEATURES(
            "{workers} sahkar {version}, without support for: {features}",
            "sahkar upgrade, on those machines; sahkar workers names them"),
    RECORD_INCOMPLETE(
            "Coordinator {coordinator} lacks {missing} of the public record's {segments} segments",
            "keep the other coordinators running while it fetches them; if none has them, copy the files that its log names from a restored backup"),
    RECORD_NEARLY_FULL(
            "The public record at {coordinator} has {record_bytes}; at 256 MiB it refuses revocations and votes",
            "upgrade every coordinator, which lifts the limit"),
    RELAY_REFUSES_DOWNLOADS(
            Scope.POOL,
            "Coordinator {coordinator} relays no downloads for now, to keep the rest of its monthly {budget_bytes} for tokens",
            "restart it with a larger --relay-budget, or ask donors to open a port"),
    RELAY_BUDGET_SPENT(
            Scope.POOL,
            "Coordinator {coordinator} has relayed its monthly {budget_bytes}, so routes without direct links fail",
            RELAY_REFUSES_DOWNLOADS.remedy),
    PLACEMENT_REFUSED(
            Scope.POOL,
            "Coordinator {coordinator} refuses its own next placement as unsafe, so no model's layers move",
            "restart a worker, which causes a new plan, and report this bug with logs/coordinator.log"),
    BACKUP_OLD("The newest backup is from {day}", Advice.BACK_UP.text()),
    BACKUP_MISSING("There is no backup", BACKUP_OLD.remedy),
    BACKUP_RESTORED(
            "The pool was restored at {restored_at}: every change {period} is lost, and whatever was revoked in that time is valid again",
            RestoreWarning.remedy()),
    COPY_UNPUBLISHED(
            "The coordinator has a copy of {model} ({copy_bytes}), which is not published",
            "on its machine: sahkar publish {model}, or sahkar models discard {model}"),
    ONE_COORDINATOR(
            Scope.POOL,
            "The pool has one coordinator: if it fails, the pool stops",
            "add two on other machines; " + Advice.ADD_COORDINATOR.text()),
    SINGLE_FAILURE_LOSES_QUORUM(
            Scope.POOL,
            "The pool has two coordinators: if either fails, the other has no majority",
            "add a third on another machine; " + Advice.ADD_COORDINATOR.text()),
    SINGLE_HOST(
            Scope.POOL,
            "Coordinators {coordinators} are all at {host}: if it fails, no majority remains",
            "join a coordinator on another machine, then: "
                    + Advice.REMOVE_COORDINATOR.text()
                    + " {coordinator}"),
    SINGLE_CA_KEY(
            Scope.POOL,
            "The CA key is only on {coordinators}: without it, no machine can join and no certificate is renewed",
            "on any coordinator's machine: sahkar identity share-key"),
    CA_KEY_MISSING(
            Scope.POOL,
            "No coordinator has the CA key, so no machine can join and no certificate is renewed",
            "put your copy of tls/authority.pem in a coordinator's data folder, restart it, and run: sahkar identity share-key"),
    SINGLE_OPTION(
            Scope.POOL,
            "The pool depends on {coordinators} for {purpose}",
            "restart {others} with {option}"),
    SINGLE_MODEL_COPY(
            Scope.POOL,
            "Only coordinator {coordinator} has a complete copy of {model}, from which new workers download it",
            "wait while another copies it; if sahkar models there reports a lack of space, restart it with {copy_bytes} more --model-disk"),
    SINGLE_LINK_ADDRESS(
            Scope.POOL,
            "The pool has no public name, so each invitation link and install command depends on one coordinator",
            "give a DNS name the address of every coordinator, and restart each with --public NAME; or make new links after a failure"),
    PUBLIC_NAME_MISSING(
            Scope.POOL,
            "The public name {name} is not set on {coordinators}",
            "restart {coordinators} with --public {name}"),
    PUBLIC_NAME_ADVERTISED(
            Scope.POOL,
            "Coordinator {coordinator} has no address but the shared name {name}, which may lead its workers and peers to another coordinator",
            "restart {coordinator} with --advertise HOST:PORT, an address of its own"),
    GUESTS_SERVE_MEMBERS(
            Scope.POOL,
            "Guests' machines serve members who did not choose that, and can read and alter their text",
            "sahkar policy set guests.need_consent=on"),
    GUESTS_NEVER_EXPIRE(
            Scope.POOL,
            "Sign-up is open and idle guests never expire, so the pool will reach its limit of accounts",
            "sahkar policy set guests.idle_days=90"),
    LOCKDOWN_ACTIVE(
            Scope.POOL,
            "A lockdown is active: guests cannot sign up, and callers without a key are refused",
            "sahkar lockdown off, once the raid has ended, or the changes that a restore lost are repeated"),
    SINGLE_DNS_ADDRESS(
            Scope.NETWORK,
            "{name} leads to one server ({address}), although the pool has {count} coordinators: if it fails, browsers, invitation links and installers fail",
            "give --public a DNS name with an A or AAAA record for each coordinator; ignore this if the address is a redundant load balancer's"),
    PUBLIC_NAME_UNRESOLVED(
            Scope.NETWORK,
            "The public name {name} does not resolve on this machine",
            "create a DNS A or AAAA record for it with the server's public address, or correct --public"),
    PUBLIC_NAME_PRIVATE(
            Scope.NETWORK,
            "From this machine, {name} is a private address ({address}), which other networks cannot reach",
            "use the server's public address; ignore this if the pool is for one network, or if outside DNS differs"),
    PUBLIC_PORT_UNREACHABLE(
            Scope.NETWORK,
            "{url} does not respond at {address} ({reason})",
            "open or forward TCP port {port}; ignore this if {url}/health opens from another network"),
    PUBLIC_NAME_ELSEWHERE(
            Scope.NETWORK,
            "{url} reaches another server at {address}, not this pool",
            "correct the DNS record, port forwarding or proxy; ignore this if the pool opens from another network"),
    CERTIFICATE_LACKS_NAME(
            Scope.NETWORK,
            "The gateway's certificate is not valid for {name}, only for: {names}",
            "restart the coordinator with --public {name} or --host {name}, or replace the certificate of --tls-cert or the proxy"),
    PUBLIC_CERTIFICATE_UNTRUSTED(
            Scope.NETWORK,
            "Browsers do not trust the certificate of {name} ({reason})",
            "use a DNS name with --public and let the pool obtain a certificate, or pass --tls-cert and --tls-key"),
    PUBLIC_CERTIFICATE_NOT_RENEWED(
            Scope.NETWORK,
            "The certificate of {name} cannot be renewed ({reason})",
            "see logs/coordinator.log in the coordinator's data folder, or replace the certificate of --tls-cert or the proxy"),
    PUBLIC_CERTIFICATE_EXPIRING(
            Scope.NETWORK,
            "The certificate of {name} expires on {day}",
            PUBLIC_CERTIFICATE_NOT_RENEWED.remedy),
    PUBLIC_CERTIFICATE_EXPIRED(
            Scope.NETWORK,
            "The certificate of {name} expired on {day}",
            PUBLIC_CERTIFICATE_NOT_RENEWED.remedy),
    ADVERTISED_PRIVATE(
            Scope.NETWORK,
            "Workers are told to connect to {address}, which is not a public address",
            "restart that coordinator with --advertise HOST:PORT, an address that donors can reach"),
    ADVERTISED_UNREACHABLE(
            Scope.NETWORK,
            "Workers are told to connect to {address}, where this pool does not accept them",
            "open that port, make sure that no proxy terminates TLS there, or correct --advertise");

    private final Scope scope;
    private final String message;
    private final String remedy;

    FindingType(String message, String remedy) {
        this(Scope.MACHINE, message, remedy);
    }

    FindingType(Scope scope, String message, String remedy) {
        this.scope = scope;
        this.message = message;
        this.remedy = remedy;
    }

    /** The machine-readable code, such as {@code disk_full}. */
    String code() {
        return name().toLowerCase(Locale.ROOT);
    }

    Scope scope() {
        return scope;
    }

    /** The message template, without a final period. */
    String message() {
        return message;
    }

    /** The suggested fix, usually a command. */
    String remedy() {
        return remedy;
    }
}
