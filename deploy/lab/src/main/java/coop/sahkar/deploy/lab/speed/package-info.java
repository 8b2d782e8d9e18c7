/** Inference speed benchmarks, with one process and llama.cpp as baselines. */
@NullMarked
package coop.sahkar.deploy.lab.speed;

import org.jspecify.annotations.NullMarked;
