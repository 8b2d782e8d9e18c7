package coop.sahkar.coordinator.gateway.admin;

import coop.sahkar.proto.v1.GroupMember;
import coop.sahkar.proto.v1.GroupReply;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** Converts the coordinators' Raft group to maps and lists for JSON output. */
public final class ClusterFields {
    private ClusterFields() {}

    public static Map<String, Object> of(GroupReply group) {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("group", group.getGroupId());
        fields.put("coordinator", group.getCoordinatorId());
        fields.put("leader", group.getLeaderId());
        fields.put("term", group.getTerm());
        fields.put("applied_index", group.getAppliedIndex());
        fields.put("feature_level", group.getLevel());
        List<Map<String, Object>> members = new ArrayList<>();
        for (GroupMember member : group.getMembersList()) {
            Map<String, Object> memberFields = new LinkedHashMap<>();
            memberFields.put("id", member.getId());
            memberFields.put("raft", member.getRaft());
            memberFields.put("gateway", member.getGateway());
            memberFields.put("commit_index", member.getCommitIndex());
            memberFields.put("knows_level", member.getKnowsLevel());
            members.add(memberFields);
        }
        fields.put("members", members);
        return fields;
    }
}
