package coop.sahkar.coordinator.placement;

/**
 * What a search for a model's chain must respect.
 *
 * @param needsImages whether every stage must serve images
 * @param ignoresFailures whether it may use shards that have recently failed
 */
record SearchRules(boolean needsImages, boolean ignoresFailures, PlanModel.Absence absence) {
    /** Returns the rules for text, which are also those of all spares. */
    static SearchRules of(ModelAllocation model) {
        return new SearchRules(false, false, model.spec().absence());
    }

    SearchRules withImages() {
        return new SearchRules(true, ignoresFailures, absence);
    }

    SearchRules ignoringFailures() {
        return new SearchRules(needsImages, true, absence);
    }

    /** Returns the rules once the present kind of absence has ended. */
    SearchRules afterWait() {
        return new SearchRules(
                needsImages,
                ignoresFailures,
                absence == PlanModel.Absence.BRIEF
                        ? PlanModel.Absence.RECENT
                        : PlanModel.Absence.NONE);
    }
}
