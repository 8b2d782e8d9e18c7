package coop.sahkar.deploy.cli.member;

import coop.sahkar.base.HumanFormat;
import coop.sahkar.deploy.terminal.TerminalText;
import coop.sahkar.governance.reply.Profile;

/** Describes the caller's public name and application for membership. */
final class OwnProfile {
    private OwnProfile() {}

    static String publicName(Profile profile) {
        return profile.publicName()
                .map(TerminalText::escape)
                .map(
                        "Anyone sees your credits under the name %s; 'sahkar member public-name off' removes it."
                                ::formatted)
                .orElse("You have no public name; 'sahkar member public-name NAME' sets one.");
    }

    static String application(Profile profile) {
        return profile.application()
                .map(application -> HumanFormat.timestamp(1_000 * application.expiresAt()))
                .map(
                        "Your application for membership is open until %s; 'sahkar member cancel-application' withdraws it."
                                ::formatted)
                .orElse(
                        "You have no open application; if you lend a machine, 'sahkar member apply TEXT' files one.");
    }
}
