/** Commands that send prompts: chat, complete and providers. */
@NullMarked
package coop.sahkar.deploy.cli.prompt;

import org.jspecify.annotations.NullMarked;
