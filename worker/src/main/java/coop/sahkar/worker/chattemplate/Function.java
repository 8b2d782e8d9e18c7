package coop.sahkar.worker.chattemplate;

/** A value that a template can call. */
interface Function {
    Object call(Arguments arguments);
}
