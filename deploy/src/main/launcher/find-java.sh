# Sourced by ./mvnw, bin/sahkar and fetch.sh: find_java_home prints the home of a Java 25 or newer, or fails. Whoever
# compiles asks for 'find_java_home jdk': a runtime alone will not do then.

# Without JAVA_HOME: macOS's /usr/bin/java would start itself forever if that were /usr.
java_property() { # prints the system property $2 of the Java that the command $1 starts
    (unset JAVA_HOME && "$1" -XshowSettings:properties -version </dev/null 2>&1) | sed -n "s/^ *$2 = //p"
}

home_of_java() { # prints the home behind the command $1, which may be a link or a shim (asdf, jenv, mise, macOS)
    resolved=$(readlink -f "$1" 2>/dev/null || echo "$1")
    if [ -f "${resolved%/bin/java}/release" ]; then
        echo "${resolved%/bin/java}"
    elif [ -x "$1" ]; then
        java_property "$1" java.home
    fi
}

java_is_recent() { # is $1 the home of a Java 25 or newer, and, if $2 is jdk, of a compiler?
    [ -n "$1" ] && [ -x "$1/bin/java" ] || return 1
    [ "${2:-}" != jdk ] || [ -x "$1/bin/javac" ] || return 1
    major=$(sed -n 's/^JAVA_VERSION="\([0-9]*\).*/\1/p' "$1/release" 2>/dev/null)
    [ -n "$major" ] || major=$(java_property "$1/bin/java" java.specification.version | cut -d . -f 1)
    [ "${major:-0}" -ge 25 ]
}

first_java_home() { # prints the first of the folders $2 and on that is one, as above
    kind=$1
    shift
    for home in "$@"; do
        if [ -n "$home" ] && ! [ -f "$home/release" ] && [ -x "$home/bin/java" ]; then
            home=$(home_of_java "$home/bin/java")
        fi
        if java_is_recent "$home" "$kind"; then
            echo "$home"
            return 0
        fi
    done
    return 1
}

find_java_home() {
    if first_java_home "${1:-}" "${JAVA_HOME:-}"; then return; fi
    fetched=${XDG_CACHE_HOME:-${HOME:-}/.cache}/sahkar/jdk # by fetch.sh
    first_java_home "${1:-}" "$(home_of_java "$(command -v java)")" \
        /usr/lib/jvm/* /usr/local/lib/jvm/* /opt/java/* /opt/jdk* /opt/homebrew/opt/openjdk*/libexec/openjdk.jdk/Contents/Home \
        /Library/Java/JavaVirtualMachines/*/Contents/Home "${HOME:-}"/.sdkman/candidates/java/* "${HOME:-}"/.jdks/* \
        "$fetched"/* "$fetched"/*/Contents/Home
}
