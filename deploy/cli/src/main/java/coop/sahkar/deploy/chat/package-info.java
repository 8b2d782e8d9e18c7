/** The interactive terminal chat: line editing, streamed replies and slash commands. */
@NullMarked
package coop.sahkar.deploy.chat;

import org.jspecify.annotations.NullMarked;
