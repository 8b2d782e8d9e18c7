package coop.sahkar.governance.vote;

import java.util.List;

/**
 * What a member needs to recognize a device, and to sign it out. It is not part of the public
 * record.
 *
 * @param name empty until the device has named itself
 * @param addedAtMillis Unix time; 0 if it is not known
 * @param apiKeyIds the active API keys that the device is signed in with
 */
public record DeviceDetails(String name, long addedAtMillis, List<String> apiKeyIds) {
    public static final DeviceDetails UNKNOWN = new DeviceDetails("", 0, List.of());

    public static final int MAX_NAME_CHARS = 80;

    public DeviceDetails {
        apiKeyIds = List.copyOf(apiKeyIds);
    }
}
