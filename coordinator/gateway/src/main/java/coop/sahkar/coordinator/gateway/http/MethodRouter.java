package coop.sahkar.coordinator.gateway.http;

import com.linecorp.armeria.common.HttpMethod;
import java.util.Set;

/** A service with a handler per HTTP method. Each method needs a row in the access table. */
public interface MethodRouter {
    Set<HttpMethod> methods();
}
