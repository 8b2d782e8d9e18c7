#!/bin/bash
# Writes the Docker build context of a small system to standard output: the Java runtime in JAVA_HOME, a shell,
# and the libraries of both and of llama.cpp. So an image of Sahkar can be made where no registry is reached.
set -euo pipefail

tools=$(for tool in bash cat chown cksum dirname grep ln ls mkdir readlink sed; do command -v "$tool"; done)
native=$(ldconfig -p | sed -nE 's/.*lib(gomp|stdc\+\+)\.so\.[0-9] .*=> //p')
# Two spellings of one path would make a hard link to itself, which Docker refuses.
# shellcheck disable=SC2086 # the paths have no spaces
libraries=$(
    ldd $tools $native /bin/sh "$JAVA_HOME"/bin/java "$JAVA_HOME"/lib/server/libjvm.so "$JAVA_HOME"/lib/lib{net,nio,zip}.so |
        sed -nE 's,^[^/]*(/[^ :]+) \(.*,\1,p' | grep -v "^$JAVA_HOME/" | xargs realpath --no-symlinks | sort -u
)
# shellcheck disable=SC2086
exec tar -C / -chP --transform "s,^$JAVA_HOME,/opt/java/openjdk," --transform 's,^/,,' \
    --exclude=jmods --exclude=src.zip --exclude=man --exclude='classes_*.jsa' \
    --no-recursion /tmp --recursion /bin/sh $tools $native $libraries "$JAVA_HOME" \
    -C "$(dirname "$(readlink -f "$0")")" Dockerfile
