package coop.sahkar.coordinator.raft;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;

/** The files of one Raft group, as Ratis lays them out. */
public record RaftFolder(Path root) {
    static final Pattern ANY_NAME = Pattern.compile(".*");

    static RaftFolder of(Path logDirectory, RaftNode node) {
        return new RaftFolder(logDirectory.resolve(node.groupId().toString()));
    }

    /** The ids of the members that a log has stored; none if they cannot be read. */
    public static List<String> storedMembers(Path logDirectory) {
        try {
            return list(logDirectory, ANY_NAME).stream()
                    .flatMap(group -> new RaftFolder(group).members().stream())
                    .toList();
        } catch (IOException _) {
            return List.of();
        }
    }

    /** Lists a directory's files with matching names; none if there is no such directory. */
    static List<Path> list(Path directory, Pattern name) throws IOException {
        if (!Files.isDirectory(directory)) {
            return List.of();
        }
        try (Stream<Path> files = Files.list(directory)) {
            return files.filter(file -> name.matcher(file.getFileName().toString()).matches())
                    .toList();
        }
    }

    /** Holds the log's segments and metadata. */
    Path current() {
        return root.resolve("current");
    }

    Path termAndVote() {
        return current().resolve("raft-meta");
    }

    Path configuration() {
        return current().resolve("raft-meta.conf");
    }

    Path snapshots() {
        return root.resolve("sm");
    }

    /** Holds a directory for each snapshot that is being received. */
    Path incoming() {
        return root.resolve("tmp");
    }

    AppliedIndexFile appliedIndex() {
        return new AppliedIndexFile(root.resolve("applied-index"));
    }

    /** The members' ids in {@link #configuration}; none if it is absent or damaged. */
    List<String> members() {
        try {
            return LogEntryProto.parseFrom(Files.readAllBytes(configuration()))
                    .getConfigurationEntry()
                    .getPeersList()
                    .stream()
                    .map(peer -> peer.getId().toStringUtf8())
                    .toList();
        } catch (IOException _) {
            return List.of();
        }
    }
}
