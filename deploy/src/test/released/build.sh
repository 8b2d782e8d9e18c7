#!/bin/sh
# Builds the baseline release, or the commit in SAHKAR_RELEASE, from the Git history, and prints its directory.
# It takes minutes, once: the build is kept outside the repository.
set -eu
top=$(cd "$(dirname "$0")/../../../.." && pwd)
released=${SAHKAR_RELEASE:-$(cat "$top/deploy/src/test/released/baseline")}
kept=${1:-${XDG_CACHE_HOME:-$HOME/.cache}/sahkar/released/$released}
built=$kept/deploy/target/sahkar
if ! [ -f "$built/.built" ]; then # the last thing that a build makes
    mkdir -p "$kept"
    git -C "$top" archive --output="$kept/sources.tar" "$released"
    tar -xf "$kept/sources.tar" -C "$kept"
    rm "$kept/sources.tar"
    # Error Prone is most of the compile time and does not affect the class files.
    sed -i.orig '/-Xplugin:ErrorProne/d' "$kept/pom.xml"
    (cd "$kept" && ./mvnw -q -B -ntp -Dmaven.test.skip=true -Dspotless.check.skip=true package) >&2
fi
echo "$built"
