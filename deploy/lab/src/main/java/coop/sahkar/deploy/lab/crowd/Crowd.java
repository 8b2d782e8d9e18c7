package coop.sahkar.deploy.lab.crowd;

import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.CertificateAuthority;
import coop.sahkar.proto.tls.Credentials;
import coop.sahkar.proto.tls.NodeName;
import coop.sahkar.proto.tls.Role;
import io.grpc.netty.shaded.io.netty.channel.EventLoop;
import io.grpc.netty.shaded.io.netty.channel.MultiThreadIoEventLoopGroup;
import io.grpc.netty.shaded.io.netty.channel.nio.NioIoHandler;
import io.grpc.netty.shaded.io.netty.util.concurrent.DefaultThreadFactory;
import io.grpc.stub.StreamObserver;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.cert.X509Certificate;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.SequencedMap;
import java.util.SplittableRandom;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.random.RandomGenerator;

/**
 * The imitated donors and their counters. All of it is confined to one event loop, to spare the
 * cores that it shares with the coordinators; other threads use {@link #call}.
 */
final class Crowd implements AutoCloseable {
    final EventLoop loop =
            new MultiThreadIoEventLoopGroup(
                            1, new DefaultThreadFactory("crowd", true), NioIoHandler.newFactory())
                    .next();
    final SequencedMap<String, ImitatedDonor> donors = new LinkedHashMap<>();
    final RandomGenerator random = new SplittableRandom(1);
    final List<String> coordinators;
    final CertificateAuthority authority;

    long generation;
    int unloads;
    int downloads;
    int streams;

    /** The size of the messages on all control streams, in both directions. */
    long controlBytes;

    Crowd(List<String> coordinators, CertificateAuthority authority) {
        this.coordinators = coordinators;
        this.authority = authority;
    }

    <T> T call(Callable<T> task) {
        return loop.submit(task).syncUninterruptibly().getNow();
    }

    void run(Runnable task) {
        var _ = call(Executors.callable(task));
    }

    void later(long millis, Runnable task) {
        var _ = loop.schedule(() -> loop.execute(task), millis, TimeUnit.MILLISECONDS);
    }

    /** Returns the id of the donor that is added next. */
    String nextId() {
        return ImitatedDonor.id(call(donors::size));
    }

    /** Signs the next donor's certificate directly, which is faster than a join token. */
    Credentials issue() throws GeneralSecurityException {
        KeyPair key = Credentials.newKey();
        NodeName name =
                NodeName.of(authority.coop(), Role.WORKER, nextId(), key.getPublic().getEncoded());
        X509Certificate certificate =
                authority.issue(
                        name,
                        key.getPublic(),
                        List.of(),
                        Time.system().unixMillis(),
                        CertificateAuthority.USUAL_LIFETIME_MILLIS);
        return new Credentials(key.getPrivate(), certificate, authority.certificate(), name);
    }

    /** Switches on one more donor. */
    void add(Credentials credentials, boolean dishonest) {
        call(() -> {
            ImitatedDonor donor = new ImitatedDonor(this, donors.size(), credentials, dishonest);
            donors.put(donor.id, donor);
            donor.start();
            return donor;
        });
    }

    long count(Predicate<ImitatedDonor> test) {
        return call(() -> donors.values().stream().filter(test).count());
    }

    static <T> StreamObserver<T> observer(Consumer<T> onMessage, Runnable onEnd) {
        return new StreamObserver<>() {
            @Override
            public void onNext(T message) {
                onMessage.accept(message);
            }

            @Override
            public void onError(Throwable failure) {
                onEnd.run();
            }

            @Override
            public void onCompleted() {
                onEnd.run();
            }
        };
    }

    /** The loop's daemon thread stays, because closing channels still need it. */
    @Override
    public void close() {
        run(() -> donors.values().forEach(ImitatedDonor::stop));
    }
}
