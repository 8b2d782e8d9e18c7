package coop.sahkar.worker.chattemplate;

/**
 * Jinja's undefined value: it prints as an empty string, is falsy and iterates as empty; any other
 * use fails.
 *
 * @param problem the error message for such a use
 */
record Undefined(String problem) {
    static Undefined variable(String name) {
        return new Undefined("'" + name + "' is undefined");
    }

    TemplateException failure() {
        return new TemplateException(TemplateException.Kind.FAILED, problem);
    }
}
