#!/bin/sh
# Runs Maven on JDK 25: finds both, or fetches them, once, into the user's cache. The system's Maven will do when it is
# 3.10 or newer; an older one fetches a newer as an artifact, from where it gets all others.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
launcher=$here/deploy/src/main/launcher
. "$launcher/find-java.sh"
JAVA_HOME=$(find_java_home jdk || sh "$launcher/fetch.sh" jdk) || exit 2
export JAVA_HOME

wanted=3.10.3

recent_enough() { # is the Maven at $1 3.10 or newer?
    v=$("$1" --version 2>/dev/null | sed -n 's/.*Apache Maven \([0-9][0-9.]*\).*/\1/p' | head -n 1)
    [ -n "$v" ] || return 1
    oldest=$(printf '%s\n3.10.0\n' "$v" | sort -t. -k1,1n -k2,2n -k3,3n | head -n 1)
    [ "$oldest" = 3.10.0 ]
}

system=$(command -v mvn || true)
if [ -z "$system" ]; then
    maven=$(sh "$launcher/fetch.sh" maven $wanted)/bin/mvn || exit 2
elif recent_enough "$system"; then
    maven=$system
else
    home=${XDG_CACHE_HOME:-$HOME/.cache}/sahkar/apache-maven-$wanted
    maven=$home/bin/mvn
    if [ ! -x "$maven" ]; then
        echo "mvnw: the system's Maven is older than 3.10; fetching Maven $wanted (9 MB, once)." >&2
        mkdir -p "$(dirname "$home")"
        unpacked=$(mktemp -d "$(dirname "$home")/unpack.XXXXXX")
        trap 'rm -rf "$unpacked"' EXIT INT TERM
        # From another folder, and with no options meant for our build, so that only the download runs.
        (cd "$unpacked" && MAVEN_OPTS= "$system" -q -B dependency:copy \
            -Dartifact=org.apache.maven:apache-maven:$wanted:tar.gz:bin -DoutputDirectory="$unpacked" \
            >"$unpacked/log" 2>&1) || {
            cat "$unpacked/log" >&2
            echo "mvnw: Maven $wanted could not be fetched; check the network, or install Maven 3.10 or newer." >&2
            exit 2
        }
        tar -xzf "$unpacked/apache-maven-$wanted-bin.tar.gz" -C "$unpacked"
        mv -T "$unpacked/apache-maven-$wanted" "$home" 2>/dev/null || [ -x "$maven" ] ||
            mv "$unpacked/apache-maven-$wanted" "$home"
        rm -rf "$unpacked"
        trap - EXIT INT TERM
    fi
fi
exec "$maven" "$@"
