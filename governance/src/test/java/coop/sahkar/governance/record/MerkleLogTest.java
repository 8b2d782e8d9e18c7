package coop.sahkar.governance.record;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.Sha256;
import coop.sahkar.proto.record.Merkle;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Compares {@link MerkleLog} and {@link Merkle} with the recursive definitions of RFC 9162, section
 * 2.1.
 */
class MerkleLogTest {
    private static final HexFormat HEX = HexFormat.of();

    static IntStream sizes() {
        return IntStream.concat(
                IntStream.rangeClosed(0, 18), IntStream.of(31, 32, 33, 64, 100, 129));
    }

    @ParameterizedTest
    @MethodSource("sizes")
    void rootsAndProofsMatchTheDefinition(int size) {
        List<String> entries = randomEntries(size);
        MerkleLog log = logOf(entries);
        var _ = log.append("a later version leaves this one unchanged");

        assertThat(IntStream.range(0, log.size()).mapToObj(log::entry)).isEqualTo(entries);
        assertThat(log.bytes())
                .isEqualTo(String.join("", entries).getBytes(StandardCharsets.UTF_8).length);
        for (int old = 0; old <= size; old++) {
            List<byte[]> proof = proof(log, old);
            assertThat(HEX.formatHex(log.rootHash(old)))
                    .isEqualTo(treeHash(entries.subList(0, old)));
            assertThat(proof.stream().map(HEX::formatHex))
                    .isEqualTo(old == 0 ? List.of() : subproof(old, entries, true));
            assertThat(Merkle.isConsistent(old, log.rootHash(old), size, log.rootHash(), proof))
                    .isTrue();
        }
    }

    @ParameterizedTest
    @MethodSource("sizes")
    void aFrontierHasTheRootOfTheDefinition(int size) {
        List<String> entries = randomEntries(size);
        MerkleFrontier frontier = MerkleFrontier.EMPTY;
        for (String entry : entries) {
            frontier = frontier.append(Merkle.leafHash(entry.getBytes(StandardCharsets.UTF_8)));
        }

        assertThat(HEX.formatHex(frontier.rootHash())).isEqualTo(treeHash(entries));
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 2, 3, 7, 8, 9, 45, 64})
    void forksAndDamagedProofsAreRejected(int size) {
        Random random = new Random(size);
        List<String> entries = randomEntries(size);
        MerkleLog log = logOf(entries);
        for (int old = 1; old <= size; old++) {
            byte[] oldRoot = log.rootHash(old);
            List<String> altered = new ArrayList<>(entries);
            altered.set(random.nextInt(old), "altered");
            MerkleLog fork = logOf(altered);
            List<byte[]> proof = proof(log, old);
            assertThat(Merkle.isConsistent(old, oldRoot, size, fork.rootHash(), proof(fork, old)))
                    .isFalse();
            assertThat(Merkle.isConsistent(old, oldRoot, size, fork.rootHash(), proof)).isFalse();
            assertThat(Merkle.isConsistent(size, log.rootHash(), old, oldRoot, proof))
                    .isEqualTo(old == size);
            for (List<byte[]> damaged : damage(proof, random)) {
                assertThat(Merkle.isConsistent(old, oldRoot, size, log.rootHash(), damaged))
                        .isFalse();
            }
        }
    }

    /** The proof with an extra hash, without each hash, and with a flipped bit in each hash. */
    private static List<List<byte[]>> damage(List<byte[]> proof, Random random) {
        List<List<byte[]>> all = new ArrayList<>();
        all.add(new ArrayList<>(proof));
        all.getLast().add(Merkle.emptyHash());
        for (int i = 0; i < proof.size(); i++) {
            all.add(new ArrayList<>(proof));
            byte[] hash = all.getLast().remove(i).clone();
            hash[random.nextInt(hash.length)] ^= 1;
            all.add(new ArrayList<>(proof));
            all.getLast().set(i, hash);
        }
        return all;
    }

    /** Includes empty, repeated and non-ASCII entries. */
    private static List<String> randomEntries(int size) {
        Random random = new Random(size);
        return Stream.generate(
                        () -> Character.toString(random.nextInt(0x1000)).repeat(random.nextInt(5)))
                .limit(size)
                .toList();
    }

    private static List<byte[]> proof(MerkleLog log, int fromSize) {
        return new RecordReader(log, SegmentSource.NONE).consistencyProof(fromSize);
    }

    private static MerkleLog logOf(List<String> entries) {
        MerkleLog log = MerkleLog.EMPTY;
        for (String entry : entries) {
            log = log.append(entry);
        }
        return log;
    }

    private static String treeHash(List<String> leaves) {
        int n = leaves.size();
        return Sha256.hexOf(
                HEX.parseHex(
                        switch (n) {
                            case 0 -> "";
                            case 1 ->
                                    "00"
                                            + HEX.formatHex(
                                                    leaves.getFirst()
                                                            .getBytes(StandardCharsets.UTF_8));
                            default ->
                                    "01"
                                            + treeHash(leaves.subList(0, split(n)))
                                            + treeHash(leaves.subList(split(n), n));
                        }));
    }

    private static List<String> subproof(int m, List<String> leaves, boolean rootKnown) {
        int n = leaves.size();
        if (m == n) {
            return rootKnown ? List.of() : List.of(treeHash(leaves));
        }
        int k = split(n);
        List<String> left = leaves.subList(0, k);
        List<String> right = leaves.subList(k, n);
        List<String> proof =
                new ArrayList<>(
                        m <= k ? subproof(m, left, rootKnown) : subproof(m - k, right, false));
        proof.add(treeHash(m <= k ? right : left));
        return proof;
    }

    private static int split(int n) {
        int k = 1;
        while (2 * k < n) {
            k *= 2;
        }
        return k;
    }
}
