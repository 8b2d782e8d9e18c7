package coop.sahkar.coordinator.gateway.http;

import com.google.common.base.Suppliers;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.accounts.Viewer;
import io.netty.util.AttributeKey;
import java.util.function.Supplier;

/** Stores a request's {@link Viewer} in its context, for HTTP and gRPC. */
public final class Viewers {
    private static final AttributeKey<Supplier<Viewer>> VIEWER =
            AttributeKey.valueOf(Viewers.class, "VIEWER");

    private Viewers() {}

    /** Most requests never need the viewer, so it is supplied lazily. */
    public static void store(ServiceRequestContext context, Supplier<Viewer> viewer) {
        context.setAttr(VIEWER, Suppliers.memoize(viewer::get));
    }

    /** Returns a request's viewer; a visitor before an interceptor has run. */
    public static Viewer of(ServiceRequestContext context) {
        Supplier<Viewer> viewer = context.attr(VIEWER);
        return viewer == null ? Viewer.VISITOR : viewer.get();
    }
}
