package coop.sahkar.deploy.cli.doctor;

import static coop.sahkar.proto.v1.CoordinatorFeature.COORDINATOR_FEATURE_BACKUPS;
import static coop.sahkar.proto.v1.CoordinatorFeature.COORDINATOR_FEATURE_BACKUP_COMMAND;
import static coop.sahkar.proto.v1.CoordinatorFeature.COORDINATOR_FEATURE_CA_KEY;
import static coop.sahkar.proto.v1.CoordinatorFeature.COORDINATOR_FEATURE_PUBLIC_CERTIFICATE;
import static coop.sahkar.proto.v1.CoordinatorFeature.COORDINATOR_FEATURE_PUBLISH_FROM;
import static coop.sahkar.proto.v1.CoordinatorFeature.COORDINATOR_FEATURE_TLS;
import static coop.sahkar.proto.v1.CoordinatorFeature.COORDINATOR_FEATURE_WEBHOOK;

import coop.sahkar.deploy.cli.admin.StatusReport;
import coop.sahkar.deploy.cli.doctor.Finding.Urgency;
import coop.sahkar.deploy.cli.support.Endpoint;
import coop.sahkar.proto.v1.CoordinatorFeature;
import coop.sahkar.proto.v1.CoordinatorStatus;
import coop.sahkar.proto.v1.ModelCopy;
import coop.sahkar.proto.v1.PoolStatus;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Predicate;

/** Finds the single points of failure among a pool's coordinators, without I/O. */
final class RedundancyCheck {
    private final List<CoordinatorStatus> coordinators;
    private final List<Finding> findings = new ArrayList<>();

    private RedundancyCheck(List<CoordinatorStatus> coordinators) {
        this.coordinators = coordinators;
    }

    /**
     * Returns the findings.
     *
     * @param responding the status of each coordinator that responds, including {@code pool}
     */
    static List<Finding> of(PoolStatus pool, List<PoolStatus> responding) {
        RedundancyCheck check = new RedundancyCheck(pool.getCoordinatorsList());
        check.checkCaKey();
        if (pool.getCoordinatorsCount() > 1) {
            check.checkQuorum();
            check.checkPublicName();
            check.checkOptions();
            pool.getModelsList()
                    .forEach(model -> check.checkCopies(model.getModelId(), responding));
        } else if (pool.getCoordinatorsCount() == 1
                && !pool.getHome()
                && !pool.getPublicAddress().isEmpty()) {
            check.add(Urgency.LATER, FindingType.ONE_COORDINATOR, Map.of());
        }
        return check.findings;
    }

    private void checkCaKey() {
        if (idsWith(COORDINATOR_FEATURE_TLS).isEmpty()) {
            return;
        }
        List<String> holders = idsWith(COORDINATOR_FEATURE_CA_KEY);
        if (idsWithout(COORDINATOR_FEATURE_CA_KEY).size() == coordinators.size()) {
            add(Urgency.SOON, FindingType.CA_KEY_MISSING, Map.of());
        } else if (isUnderReplicated(COORDINATOR_FEATURE_CA_KEY)) {
            add(Urgency.SOON, FindingType.SINGLE_CA_KEY, Map.of("coordinators", list(holders)));
        }
    }

    private void checkQuorum() {
        if (coordinators.size() == 2) {
            add(Urgency.SOON, FindingType.SINGLE_FAILURE_LOSES_QUORUM, Map.of());
            return;
        }
        // A pool on loopback is a trial on one machine.
        Map<String, List<String>> byHost = new TreeMap<>();
        for (CoordinatorStatus coordinator : coordinators) {
            String gateway = coordinator.getGateway();
            if (!gateway.isEmpty() && !Endpoint.isLoopbackLiteral(gateway)) {
                byHost.computeIfAbsent(Endpoint.parse(gateway).host(), _ -> new ArrayList<>())
                        .add(coordinator.getId());
            }
        }
        byHost.forEach((host, ids) -> {
            if (ids.size() > toleratedFailures()) {
                add(
                        Urgency.SOON,
                        FindingType.SINGLE_HOST,
                        Map.of(
                                "coordinators",
                                list(ids),
                                "host",
                                host,
                                "coordinator",
                                ids.getLast()));
            }
        });
    }

    private void checkPublicName() {
        String name =
                coordinators.stream()
                        .map(CoordinatorStatus::getPublicAddress)
                        .filter(address -> !address.isEmpty())
                        .findFirst()
                        .orElse("");
        if (name.isEmpty()) {
            if (!idsWith(COORDINATOR_FEATURE_TLS).isEmpty()) {
                add(Urgency.LATER, FindingType.SINGLE_LINK_ADDRESS, Map.of());
            }
            return;
        }
        List<String> unnamed = ids(one -> !one.getPublicAddress().equalsIgnoreCase(name));
        if (!unnamed.isEmpty()) {
            add(
                    Urgency.SOON,
                    FindingType.PUBLIC_NAME_MISSING,
                    Map.of("name", name, "coordinators", list(unnamed)));
        }
        for (String id : ids(one -> one.getGateway().equalsIgnoreCase(name))) {
            add(
                    Urgency.SOON,
                    FindingType.PUBLIC_NAME_ADVERTISED,
                    Map.of("name", name, "coordinator", id));
        }
    }

    private void checkOptions() {
        checkOption(
                Urgency.SOON,
                COORDINATOR_FEATURE_PUBLIC_CERTIFICATE,
                "a certificate that browsers trust",
                "--acme, or --tls-cert FILE --tls-key FILE");
        checkOption(Urgency.LATER, COORDINATOR_FEATURE_WEBHOOK, "alerts", "--webhook URL");
        checkOption(Urgency.LATER, COORDINATOR_FEATURE_BACKUPS, "daily backups", "--backup DIR");
        checkOption(
                Urgency.LATER,
                COORDINATOR_FEATURE_BACKUP_COMMAND,
                "off-site backups",
                "--backup-command LINE");
        checkOption(
                Urgency.LATER,
                COORDINATOR_FEATURE_PUBLISH_FROM,
                "publishing local files from the browser",
                "--publish-from DIR");
    }

    private void checkOption(
            Urgency urgency, CoordinatorFeature feature, String purpose, String option) {
        if (isUnderReplicated(feature)) {
            add(
                    urgency,
                    FindingType.SINGLE_OPTION,
                    Map.of(
                            "coordinators",
                            list(idsWith(feature)),
                            "others",
                            list(idsWithout(feature)),
                            "purpose",
                            purpose,
                            "option",
                            option));
        }
    }

    private void checkCopies(String modelId, List<PoolStatus> responding) {
        Map<String, ModelCopy> copies = new TreeMap<>();
        for (PoolStatus status : responding) {
            status.getModelsList().stream()
                    .filter(model -> model.getModelId().equals(modelId) && model.hasCopy())
                    .forEach(model -> copies.put(status.getCoordinatorId(), model.getCopy()));
        }
        boolean allKnown = copies.size() == coordinators.size();
        copies.values().removeIf(copy -> !copy.getComplete());
        if (allKnown && copies.size() == 1) {
            copies.forEach((id, copy) ->
                    add(
                            Urgency.LATER,
                            FindingType.SINGLE_MODEL_COPY,
                            Map.of(
                                    "coordinator",
                                    id,
                                    "model",
                                    StatusReport.modelName(modelId),
                                    "copy_bytes",
                                    copy.getBytesTotal())));
        }
    }

    /** True if one failure, or as many as Raft tolerates, can take a feature from the pool. */
    private boolean isUnderReplicated(CoordinatorFeature feature) {
        int lacking = idsWithout(feature).size();
        return !idsWith(feature).isEmpty()
                && lacking > 0
                && coordinators.size() - lacking <= Math.max(1, toleratedFailures());
    }

    private int toleratedFailures() {
        return (coordinators.size() - 1) / 2;
    }

    private List<String> idsWith(CoordinatorFeature feature) {
        return ids(one -> one.getFeaturesList().contains(feature));
    }

    /** Omits the coordinators whose features are unknown. */
    private List<String> idsWithout(CoordinatorFeature feature) {
        return ids(one -> one.getFeaturesCount() > 0 && !one.getFeaturesList().contains(feature));
    }

    private List<String> ids(Predicate<CoordinatorStatus> filter) {
        return coordinators.stream().filter(filter).map(CoordinatorStatus::getId).toList();
    }

    private static String list(List<String> ids) {
        return String.join(", ", ids);
    }

    private void add(Urgency urgency, FindingType type, Map<String, Object> values) {
        findings.add(Finding.of(urgency, type, values));
    }
}
