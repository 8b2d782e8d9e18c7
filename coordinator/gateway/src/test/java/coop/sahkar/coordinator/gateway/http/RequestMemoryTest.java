package coop.sahkar.coordinator.gateway.http;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.linecorp.armeria.common.HttpMethod;
import com.linecorp.armeria.common.HttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import org.junit.jupiter.api.Test;

class RequestMemoryTest {
    private static final int BUDGET_BYTES = 128 << 20;

    private final RequestMemory memory = new RequestMemory(4L * BUDGET_BYTES);

    private ServiceRequestContext request() throws Exception {
        return request("192.0.2.1");
    }

    private ServiceRequestContext request(String visitor) throws Exception {
        ServiceRequestContext context =
                ServiceRequestContext.builder(HttpRequest.of(HttpMethod.POST, "/"))
                        .remoteAddress(new InetSocketAddress(InetAddress.ofLiteral(visitor), 1))
                        .build();
        memory.serve((_, _) -> HttpResponse.of(200), context, context.request());
        return context;
    }

    @Test
    void waitingPromptsFillTheirShareAndOthersStillPass() throws Exception {
        int promptBytes = 200_000;
        int metered = 2 * promptBytes - GatewayLimits.UNMETERED_REQUEST_BYTES;
        ServiceRequestContext first = request();
        RequestMemory.of(first).reserveBody(promptBytes);
        // A visitor gets a third of the budget for small requests.
        for (int i = 1; i <= 4L * BUDGET_BYTES / 3 / 3 / metered; i++) {
            RequestMemory.of(request()).reserveBody(promptBytes);
        }

        RequestMemory.Reservation next = RequestMemory.of(request());
        assertThatThrownBy(() -> next.reserveBody(promptBytes)).hasMessageContaining("try again");
        for (int i = 0; i < 100; i++) {
            RequestMemory.of(request()).reserve(GatewayLimits.UNMETERED_REQUEST_BYTES);
        }

        ServiceRequestContext other = request("192.0.2.2");
        RequestMemory.of(other).reserveBody(promptBytes);
        end(other);
        end(first);
        RequestMemory.of(request()).reserveBody(promptBytes);
    }

    private static void end(ServiceRequestContext context) throws InterruptedException {
        context.logBuilder().endRequest();
        context.logBuilder().endResponse();
        // The log's listeners run on the request's event loop.
        context.eventLoop().submit(() -> {}).sync();
    }

    @Test
    void onlyLargeRequestsAreRefusedWhileOthersHoldTheBudget() throws Exception {
        ServiceRequestContext first = request();
        RequestMemory.of(first).reserve(GatewayLimits.SMALL_REQUEST_BYTES + BUDGET_BYTES);

        RequestMemory.Reservation second = RequestMemory.of(request());
        second.reserve(GatewayLimits.SMALL_REQUEST_BYTES);
        assertThatThrownBy(() -> second.reserve(1)).hasMessageContaining("try again");

        end(first);
        RequestMemory.of(request()).reserve(BUDGET_BYTES);
    }
}
