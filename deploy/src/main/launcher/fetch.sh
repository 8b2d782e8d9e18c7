#!/bin/sh
# Brings what this machine lacks into the user's cache, and prints its home: 'fetch.sh jdk' brings a JDK 25 (Eclipse
# Temurin), 'fetch.sh maven VERSION' an Apache Maven, 'fetch.sh node VERSION' a Node.js with npm. The environment can
# name a mirror for each, or say off: SAHKAR_FETCH_JDK answers as api.adoptium.net does, SAHKAR_FETCH_MAVEN has the
# folders of archive.apache.org/dist, SAHKAR_FETCH_NODE those of nodejs.org/dist.
#
# An archive is checked, unpacked in a hidden folder, and then renamed: nobody ever finds half of one. What a broken
# download has left is gone on from, next time too.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
. "$here/find-java.sh"

tries=5 # of a download that breaks off
shown=  # has a terminal seen what is fetched, and wants to see how far it is?

say() { echo "sahkar: $*" >&2; }

die() {
    say "$*"
    case $what in
        jdk) say "Install a JDK 25 (for example Eclipse Temurin), or set JAVA_HOME to one; SAHKAR_FETCH_JDK can name a mirror." ;;
        maven) say "Install Maven 3.10 or newer (macOS: brew install maven); SAHKAR_FETCH_MAVEN can name a mirror." ;;
        node) say "Install npm (Debian, Ubuntu: apt-get install npm; macOS: brew install node); SAHKAR_FETCH_NODE can name a mirror." ;;
    esac
    exit 2
}

have() { command -v "$1" >/dev/null 2>&1; }

# The snap of curl cannot open hidden folders.
have_curl() { case $(command -v curl) in '' | */snap/bin/*) return 1 ;; esac }

mebibytes() { echo "$((($1 + 524288) / 1048576)) MiB"; }

bytes() { if [ -f "$1" ]; then wc -c <"$1" | tr -d ' '; else echo 0; fi; }

download() { # the URL $1 to the file $2, after what is there already
    if have_curl; then
        if [ -n "$shown" ]; then how=--progress-bar; else how=--silent; fi
        case $1 in https:*) only='=https' ;; *) only='=http,https' ;; esac # encryption is not given up on the way
        curl --fail --location --proto-redir "$only" --show-error $how --connect-timeout 20 --speed-limit 100 \
            --speed-time 60 --continue-at - --output "$2" "$1" </dev/null
    else
        case $(wget --help 2>&1) in
            *--show-progress*) how="-q -T 60 ${shown:+--show-progress}" ;;
            *) if [ -n "$shown" ]; then how=; else how=-q; fi ;; # BusyBox, which may crash when it is given a limit
        esac
        # shellcheck disable=SC2086 # options, or none
        wget $how -c -O "$2" "$1" </dev/null
    fi
}

checksum() { # the SHA-$1 of the file $2
    if have "sha$1sum"; then
        "sha$1sum" <"$2"
    elif have shasum; then
        shasum -a "$1" <"$2"
    else
        openssl dgst "-sha$1" -r <"$2"
    fi | cut -d ' ' -f 1
}

is_whole() { # has the file $1 the SHA-$2 $3?
    [ -f "$1" ] && [ "$(checksum "$2" "$1")" = "$3" ]
}

bring() { # the URL $1 to the file $2, whose SHA-$3 is to be $4
    if [ -t 2 ]; then shown=yes; fi
    try=0
    until is_whole "$2" "$3" "$4"; do
        [ $((try += 1)) -le $tries ] || return 1
        begun=$(bytes "$2")
        code=0
        download "$1" "$2" || code=$?
        if [ $code = 0 ]; then
            if is_whole "$2" "$3" "$4"; then return; fi
            rm -f "$2"
            [ "$begun" -gt 0 ] || die "what came from $1 has another checksum than it should, and was thrown away."
        elif [ "$(bytes "$2")" -le "$begun" ]; then
            # With these codes curl and wget say that the server refused, perhaps only to go on from there.
            case $code in 1 | 8 | 22 | 33) rm -f "$2" ;; *) return 1 ;; esac
            [ "$begun" -gt 0 ] || return 1
        fi
    done
}

works() { # is $1 a Maven, or a Node.js or JDK 25 that runs here?
    if [ -x "$1/bin/mvn" ]; then return; fi
    if [ "$what" = node ]; then
        [ -x "$1/bin/npm" ] && "$1/bin/node" --version >/dev/null 2>&1
        return
    fi
    java_home=$(first_java_home jdk "$1" "$1/Contents/Home") && "$java_home/bin/java" -version >/dev/null 2>&1
}

unpack() { # the archive $1 as the folder $2
    mkdir "$scratch/unpacked"
    tar -xzof "$1" -C "$scratch/unpacked" >&2 || die "$1 could not be unpacked."
    rm -f "$1"
    for top in "$scratch"/unpacked/*; do
        works "$top" || die "what came does not run here: $(ls "$scratch/unpacked")."
        if works "$2"; then return; fi # where nothing locks, another terminal may have been sooner
        if [ -e "$2" ]; then mv "$2" "$scratch/damaged"; fi
        mv "$top" "$2"
    done
}

platform() { # how Adoptium calls this system and its processor
    case $(uname -s) in
        Linux) if ldd --version 2>&1 | grep -qi musl; then os=alpine-linux; else os=linux; fi ;;
        Darwin) os=mac ;;
        *) die "there is no $name here, and none can be fetched for $(uname -s)." ;;
    esac
    case $(uname -m) in
        x86_64 | amd64) processor=x64 ;;
        aarch64 | arm64) processor=aarch64 ;;
        *) die "there is no $name here, and none can be fetched for $(uname -m)." ;;
    esac
}

field() { # the text or number called $1 in the flat JSON object $2
    printf '%s\n' "$2" | sed -n 's/.*"'"$1"'" *: *"\{0,1\}\([^",}]*\).*/\1/p' | sed 's|\\/|/|g'
}

fetched_jdk() { first_java_home jdk "$cache"/jdk/* "$cache"/jdk/*/Contents/Home; }

fetch_jdk() {
    if fetched_jdk; then return; fi # by another terminal, while this one waited
    platform
    from=${SAHKAR_FETCH_JDK:-https://api.adoptium.net}
    ask="${from%/}/v3/assets/latest/25/hotspot?architecture=$processor&image_type=jdk&os=$os&vendor=eclipse"
    download "$ask" "$scratch/answer" || die "there is no JDK 25 here, and ${from%/} does not say where to get one."
    answer=$(tr -d '\n\r\t' <"$scratch/answer")
    # Beside the package there may be an installer, with fields of the same names.
    package=$(printf '%s\n' "$answer" | sed -n 's/.*"package" *: *{\([^}]*\)}.*/\1/p')
    link=$(field link "$package")
    sum=$(field checksum "$package" | tr A-F a-f | tr -cd 0-9a-f)
    size=$(field size "$package" | tr -cd 0-9)
    release=$(field release_name "$answer" | tr -cd 'A-Za-z0-9.+_-')
    case $link,$sum,$release in
        http*://*,?*,[A-Za-z0-9]*) ;;
        *) die "there is no JDK 25 here, and ${from%/} offers none for $os on $processor." ;;
    esac
    say "there is no JDK 25 here: fetching Eclipse Temurin's $release (${size:+$(mebibytes "$size"), }once) into $cache/jdk"
    bring "$link" "$parts/$sum.part" 256 "$sum" || die "the JDK could not be fetched from $link"
    mkdir -p "$cache/jdk"
    unpack "$parts/$sum.part" "$cache/jdk/$release"
    fetched_jdk
}

fetch_maven() { # version $1
    maven_home=$cache/apache-maven-$1
    if ! [ -x "$maven_home/bin/mvn" ]; then
        from=${SAHKAR_FETCH_MAVEN:-https://archive.apache.org/dist}
        link=${from%/}/maven/maven-3/$1/binaries/apache-maven-$1-bin.tar.gz
        say "there is no Maven here: fetching Apache Maven $1 (9 MiB, once) into $cache"
        download "$link.sha512" "$scratch/sum" || die "Maven could not be fetched from $link"
        sum=$(tr A-F a-f <"$scratch/sum" | sed -n '1s/^\([0-9a-f]\{128\}\).*/\1/p')
        [ -n "$sum" ] || die "$link.sha512 holds no checksum."
        bring "$link" "$parts/maven-$1.part" 512 "$sum" || die "Maven could not be fetched from $link"
        unpack "$parts/maven-$1.part" "$maven_home"
    fi
    echo "$maven_home"
}

fetch_node() { # version $1
    node_home=$cache/node-v$1
    if ! works "$node_home"; then
        platform
        case $os in
            mac) os=darwin ;;
            alpine-linux) die "there is no npm here, and Node.js offers no build for musl." ;;
        esac
        if [ "$processor" = aarch64 ]; then processor=arm64; fi
        from=${SAHKAR_FETCH_NODE:-https://nodejs.org/dist}
        archive=node-v$1-$os-$processor.tar.gz
        link=${from%/}/v$1/$archive
        say "there is no npm here: fetching Node.js $1 (about 52 MiB, once) into $cache"
        download "${from%/}/v$1/SHASUMS256.txt" "$scratch/sums" || die "Node.js could not be fetched from ${from%/}"
        sum=$(tr -d '\r' <"$scratch/sums" | sed -n 's/^\([0-9a-f]\{64\}\) [ *]'"$archive"'$/\1/p')
        [ -n "$sum" ] || die "${from%/}/v$1/SHASUMS256.txt holds no checksum for $archive."
        bring "$link" "$parts/$sum.part" 256 "$sum" || die "Node.js could not be fetched from $link"
        unpack "$parts/$sum.part" "$node_home"
    fi
    echo "$node_home"
}

what=$1
case $what in
    jdk) allowed=${SAHKAR_FETCH_JDK:-} name="JDK 25" ;;
    maven) allowed=${SAHKAR_FETCH_MAVEN:-} name=Maven ;;
    node) allowed=${SAHKAR_FETCH_NODE:-} name=npm ;;
esac
case $allowed in
    '' | http://* | https://*) ;;
    off) die "there is no $name here, and none is to be fetched." ;;
    *) die "there is no $name here, and '$allowed' is neither off nor the address of a mirror." ;;
esac
[ -n "${XDG_CACHE_HOME:-}${HOME:-}" ] || die "there is no $name here, and without HOME no place to put one."
have_curl || have wget || die "there is no $name here, and neither curl nor wget to fetch one with."
have tar || die "there is no $name here, and no tar to unpack one with."

cache=${XDG_CACHE_HOME:-$HOME/.cache}/sahkar
mkdir -p "$cache" || die "there is no $name here, and no place to put one."
trap 'exit 130' INT
trap 'exit 143' TERM HUP
if have flock; then # two terminals, one download
    exec 9>"$cache/.fetching"
    if ! flock -n 9; then
        say "another terminal is fetching something; waiting for it"
        flock 9
    fi
    rm -rf "$cache"/.fetch.* # of one that was killed
    parts=$cache
else
    parts=
fi
scratch=$(mktemp -d "$cache/.fetch.XXXXXX")
trap 'rm -rf "$scratch"' EXIT
parts=${parts:-$scratch}

"fetch_$what" ${2:+"$2"}
