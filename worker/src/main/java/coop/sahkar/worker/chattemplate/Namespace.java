package coop.sahkar.worker.chattemplate;

import java.util.LinkedHashMap;
import java.util.Map;

/** The result of {@code namespace()}: the only value whose attributes a template may assign. */
final class Namespace {
    final Map<String, Object> attributes = new LinkedHashMap<>();
}
