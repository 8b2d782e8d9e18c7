package coop.sahkar.deploy.lab.speed;

import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.deploy.server.demo.DemoPool;
import coop.sahkar.deploy.server.network.LatencyProxy;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;

/** A set of local llama.cpp RPC servers, llama.cpp's own mechanism for distributed inference. */
public final class RpcServers implements AutoCloseable {
    private static final int ALL_LAYERS = 999;

    private final List<LocalServer> servers = new ArrayList<>();
    private final List<LatencyProxy> proxies = new ArrayList<>();

    /**
     * Starts the servers.
     *
     * @param program rpc-server or ggml-rpc-server
     * @param threads threads per server
     * @throws BenchException if a server does not start listening
     */
    public static RpcServers start(Path program, int count, int threads)
            throws InterruptedException {
        RpcServers result = new RpcServers();
        try {
            for (int i = 0; i < count; i++) {
                result.servers.add(
                        LocalServer.start(program, List.of("--threads", String.valueOf(threads))));
            }
            for (LocalServer server : result.servers) {
                if (!server.await(server::isListening)) {
                    throw new BenchException(program + " does not listen.");
                }
            }
            return result;
        } catch (IOException e) {
            result.close();
            throw new BenchException(program + " cannot be started: " + e.getMessage() + ".", e);
        } catch (BenchException | InterruptedException e) {
            result.close();
            throw e;
        }
    }

    long pid(int server) {
        return servers.get(server).pid();
    }

    /** The llama-server arguments that offload the model to these servers. */
    public List<String> arguments() {
        return arguments(ALL_LAYERS);
    }

    List<String> arguments(int layers) {
        String addresses =
                servers.stream().map(LocalServer::address).collect(Collectors.joining(","));
        return List.of("--rpc", addresses, "--n-gpu-layers", String.valueOf(layers));
    }

    /**
     * The llama-server arguments that offload this many layers to these servers, through delay
     * proxies.
     */
    public List<String> delayableArguments(int layers) throws IOException {
        List<String> addresses = new ArrayList<>();
        for (LocalServer server : servers) {
            proxies.add(
                    LatencyProxy.open(
                            DemoPool.DELAYED_HOST,
                            new InetSocketAddress(
                                    InetAddress.getLoopbackAddress(), server.port())));
            addresses.add(DemoPool.DELAYED_HOST + ":" + server.port());
        }
        return List.of(
                "--rpc", String.join(",", addresses), "--n-gpu-layers", String.valueOf(layers));
    }

    /** Sets the one-way delay of those proxies. */
    public void setDelay(long millis) {
        proxies.forEach(proxy -> proxy.setDelayMillis(millis));
    }

    @Override
    public void close() {
        proxies.forEach(LatencyProxy::close);
        servers.forEach(LocalServer::close);
    }
}
