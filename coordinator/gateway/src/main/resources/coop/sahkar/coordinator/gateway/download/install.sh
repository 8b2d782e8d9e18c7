#!/bin/sh
# Installs Sahkar from the pool at @BASE_URL@ and lends this machine to it.
#
# It needs no root, and writes only to these places:
#   ~/.local/lib/sahkar     the program: one folder per version, the link 'current', and llama.cpp
#   ~/.local/bin/sahkar     a link to the launcher
#   ~/.local/share/sahkar   the worker's certificate and model layers
#   ~/.config               the worker's settings, and its service if you ask for one
#
# A version is downloaded, verified and tried in a hidden folder, which a failure removes. It becomes current only
# after the machine has joined. The pool signs this script and the list of checksums, and an upgrade verifies both
# with the pool's CA before it runs or unpacks anything.
# Everything runs from the last line, so a truncated script does nothing.

usage() {
    cat <<END
Installs Sahkar from $base_url and lends this machine to that pool.
Copy the complete command, with its join token, from $base_url/join.

  --memory SIZE     memory to lend, such as 8G; also --threads N, --disk SIZE and --gpu off|auto|N
  --engine URL      lend the Ollama, llama-server or vLLM that runs there, instead of memory
  --service         keep the worker running, as a service
  --no-start        install and join, but do not start the worker
  --download-java   use the pool's Java runtime even if this machine has Java 25
END
}

say() { printf '%s\n' "$*" >&2; }

die() {
    say "sahkar: $*"
    exit 1
}

have() { command -v "$1" >/dev/null 2>&1; }

# The snap of curl cannot open hidden folders.
have_curl() { case $(command -v curl) in '' | */snap/bin/*) return 1 ;; esac }

megabytes() { echo "$((($1 + 500000) / 1000000)) MB"; }

size_of() { if [ -f "$1" ]; then wc -c <"$1" | tr -d ' '; else echo 0; fi; }

sha256_of() { if have sha256sum; then sha256sum; else shasum -a 256; fi <"$1" | cut -d ' ' -f 1; }

# Standard input may be the script itself, so questions use the terminal.
has_terminal() { [ -t 2 ] && (: </dev/tty) 2>/dev/null; }

confirm() { # asks question $1; an empty reply means $2, y or n
    printf '%s ' "$1" >&2
    read -r reply </dev/tty || reply=n
    case ${reply:-$2} in [Yy]*) return 0 ;; *) return 1 ;; esac
}

parse_options() {
    while [ $# -gt 0 ]; do
        case $1 in
            --memory=* | --threads=* | --disk=* | --gpu=* | --engine=*) add_setting "${1%%=*}" "${1#*=}" ;;
            --memory | --threads | --disk | --gpu | --engine)
                [ $# -gt 1 ] || die "$1 needs a value."
                add_setting "$1" "$2"
                shift
                ;;
            --service | --no-start) start=${1#--} ;;
            --download-java) download_java=yes ;;
            # For 'sahkar upgrade' and 'sahkar uninstall', which run the installed copy of this script.
            --upgrade | --apply-upgrade | --uninstall) action=${1#--} ;;
            # For a worker that upgrades itself: only download, given its data folder; then switch, given its command line.
            --unattended=*) unattended=${1#*=} ;;
            --switch | --switch-service)
                action=${1#--}
                return
                ;;
            --delete-data) delete_data=yes ;;
            --keep-data) delete_data=no ;;
            sahkar-join-*) token=$1 ;;
            -h | --help)
                usage
                exit
                ;;
            *) die "Unknown option '$1'; --help lists the options." ;;
        esac
        shift
    done
}

add_setting() { # option $1 with value $2; the worker validates it before it joins
    if [ "$1" = --engine ]; then # not for the settings file: the worker remembers it, with its key
        engine=$2
        [ -n "$engine" ] || die "--engine needs a value."
        return
    fi
    value=$(printf %s "$2" | tr -d ' ')
    case $value in '' | *[!A-Za-z0-9.,:_-]*) die "'$2' is not a valid value for $1." ;; esac
    settings="$settings ${1#--}=$value"
}

detect_platform() {
    case $(uname -s) in
        Linux) platform=linux ;;
        Darwin)
            platform=mac
            macos=$(sw_vers -productVersion)
            case $macos in 1[0-2].* | 13.[0-2] | 13.[0-2].*) die "Sahkar needs macOS 13.3 or later, and this is $macos." ;; esac
            ;;
        *) die "This installer supports Linux and macOS, not $(uname -s). On Windows, use the PowerShell command." ;;
    esac
    case $(uname -m) in
        x86_64 | amd64) platform=$platform-x64 ;;
        aarch64 | arm64) platform=$platform-arm64 ;;
        *) die "Sahkar needs an x86-64 or arm64 processor, not $(uname -m)." ;;
    esac
    if [ "$platform" = mac-arm64 ]; then cpu_backend=metal; else cpu_backend=cpu; fi
    if ldd --version 2>&1 | grep -qi musl; then
        die "llama.cpp needs glibc, and this system has musl. Use a Debian or Ubuntu container."
    fi
}

lends_engine() {
    case ${engine:-$(sed -n 's/^engine=//p' "$data/worker/options" 2>/dev/null)} in '' | [Oo][Ff][Ff]) return 1 ;; esac
}

needs_gpu_backend() {
    case $platform in mac-*) return 0 ;; esac
    if lends_engine; then return 1; fi
    [ -e /dev/dri ] || [ -e /dev/nvidiactl ] || [ -e /dev/kfd ] || [ -e /dev/dxg ] || return 1
    # NixOS and others have no ldconfig cache; download the backend unless the loader is known to be missing.
    libraries=$(PATH=$PATH:/sbin:/usr/sbin ldconfig -p 2>/dev/null) || return 0
    case $libraries in *libvulkan.so.1*) return 0 ;; esac
    say "To lend the GPU too, install the Vulkan loader (Debian, Ubuntu: libvulkan1) and run 'sahkar upgrade'."
    return 1
}

require_space() { # for $1 more bytes
    free=$(df -Pk "$root" 2>/dev/null | awk 'NR == 2 { print $4 }')
    case $free in '' | *[!0-9]*) return 0 ;; esac
    [ $((free * 1024)) -ge "$1" ] ||
        die "Not enough disk space in $root: $(megabytes "$1") needed, $((free * 1024 / 1000000)) MB free. Free some space and run the command again."
}

# Appends path $1 of the pool to file $2, with a progress bar if $3 is set. Errors go to $stage/error, and
# curl's HTTP status to $stage/status in the format of wget's errors.
request() {
    if have_curl; then
        progress=${3:-}
        set -- --fail --globoff --connect-timeout 20 --speed-limit 100 --speed-time 120 \
            --write-out 'ERROR %{http_code}' --continue-at - --output "$2" ${ca_file:+--cacert "$ca_file"} "$base_url$1"
        if [ -n "$progress" ]; then
            curl --progress-bar "$@"
        else
            curl --silent --show-error "$@" 2>"$stage/error"
        fi >"$stage/status"
    else
        wget --no-verbose ${3:+--show-progress} --tries=1 --timeout=120 --max-redirect=0 --continue \
            --output-file="$stage/error" --output-document="$2" ${ca_file:+"--ca-certificate=$ca_file"} "$base_url$1"
    fi </dev/null
}

last_error() { grep -Eis -m 1 'curl:|error|fail|unable' "$stage/error" || echo "the connection was lost"; }

is_certificate_error() { # is $1 the exit code for one?
    if have_curl; then [ "$1" = 60 ] || [ "$1" = 77 ]; else [ "$1" = 5 ]; fi
}

# Downloads path $1 to file $2, and resumes after an interruption. The server must have a certificate from a CA that
# this system trusts, or from the pool's own CA.
download() {
    failures=0
    attempts=0
    while :; do
        before=$(size_of "$2")
        code=0
        request "$@" || code=$?
        [ $code != 0 ] || return 0
        if is_certificate_error $code; then
            if [ -n "$ca_file" ] || [ -z "$authority" ]; then
                die "The certificate of $base_url cannot be verified ($(last_error)). Check this machine's clock, or ask the pool's operator."
            fi
            ca_file=$stage/ca.pem
            printf '%s\n' "$authority" >"$ca_file"
            continue
        fi
        require_space $min_free_bytes
        attempts=$((attempts + 1))
        if [ $attempts -lt $max_attempts ] && grep -qs 'ERROR 429' "$stage/status" "$stage/error"; then
            say "The pool is busy with other downloads; waiting ..."
            sleep 5
            continue
        fi
        if [ "$(size_of "$2")" -gt "$before" ]; then failures=0; else failures=$((failures + 1)); fi
        if [ $failures -ge $max_failures ] || [ $attempts -ge $max_attempts ]; then
            die "The download of $base_url${1%%\?*} failed ($(last_error)). Check the connection and run the command again."
        fi
        say "The download was interrupted; retrying ..."
        sleep $((failures * failures))
    done
}

# Downloads path $1 to file $2, and stops unless one of the pool's coordinators has signed it for this very request.
# Only this machine's own files decide whether and how that is checked, never the response.
download_signed() {
    nonce=$(od -An -N16 -tx1 /dev/urandom | tr -d ' \n')
    case $1 in *\?*) download "$1&nonce=$nonce" "$2" ;; *) download "$1?nonce=$nonce" "$2" ;; esac
    pinned=$data/worker
    if [ "$action" = install ] || ! [ -f "$pinned/tls/ca.pem" ]; then
        if [ -z "$authority" ]; then
            warn_unverified "This pool has no TLS, so it cannot sign its downloads. They are as safe as the network to it."
            return
        fi
        pinned=$stage
        mkdir -p "$pinned/tls"
        printf '%s\n' "$authority" >"$pinned/tls/ca.pem"
    fi
    # Releases before signed downloads lack that option, as their copy of this script shows.
    if [ "$action" != install ] && grep -q -e --verify-download "$root/current/bin/install.sh"; then
        "$launcher" upgrade --verify-download "$2" "$1" "$nonce" "$pinned" </dev/null || die_unsigned
    elif have openssl; then
        verify_with_openssl "$2" "$1" "$nonce" "$pinned/tls" >/dev/null 2>&1 || die_unsigned
    else
        warn_unverified "Without openssl, the pool's signature cannot be checked this time; only its HTTPS certificate is."
    fi
}

warn_unverified() {
    [ -z "$unattended" ] || die "An automatic upgrade needs a signature. $1"
    [ -n "$warned" ] || say "$1"
    warned=yes
}

die_unsigned() {
    die "The download from $base_url is not signed by your pool. Another server may have taken its name, its coordinator may run an older release, or this machine's clock may be wrong. Tell the pool's operator."
}

# Checks file $1 for path $2 and nonce $3, with the CA in folder $4, and removes the line with the signature.
verify_with_openssl() {
    tail -n 1 "$1" | cut -d ' ' -f 3 | openssl base64 -d -A | openssl x509 -inform DER -out "$stage/signer.pem" &&
        tail -n 1 "$1" | cut -d ' ' -f 4 | openssl base64 -d -A >"$stage/signature" &&
        sed '$d' "$1" >"$stage/signed" &&
        # The variables keep the system's CAs out.
        SSL_CERT_FILE=$4/ca.pem SSL_CERT_DIR=$stage/none openssl verify -CAfile "$4/ca.pem" "$stage/signer.pem" &&
        openssl x509 -in "$stage/signer.pem" -noout -subject -nameopt multiline |
        grep -q '^ *organizationalUnitName *= coordinator$' &&
        openssl x509 -in "$stage/signer.pem" -noout -pubkey >"$stage/signer.key" &&
        printf 'sahkar-download-1 %s %s %s' "$3" "$(sha256_of "$stage/signed")" "$2" |
        openssl dgst -sha256 -verify "$stage/signer.key" -signature "$stage/signature" &&
        mv "$stage/signed" "$1"
}

fetch_manifest() { # of the comma-separated archives $1, into file $2
    download_signed "/download/manifest?archives=$1" "$stage/manifest.txt"
    version=$(sed -n '1s/^version \([A-Za-z0-9][A-Za-z0-9._+-]*\)$/\1/p' "$stage/manifest.txt")
    [ -n "$version" ] || die "$base_url did not send a list of downloads. Is a proxy or a login page in the way?"
    sed -n '/^[a-z0-9-]* [0-9a-f]\{64\} [0-9]* [0-9]*$/p' "$stage/manifest.txt" >"$2"
    rm "$stage/manifest.txt"
}

install_archives() { # those in manifest $1
    require_space "$(awk -v spare=$min_free_bytes '{ sum += $4; if ($3 > max) max = $3 } END { printf "%.0f", sum + max + spare }' "$1")"
    while read -r name checksum bytes _; do
        case $name in
            llama-*) label=llama.cpp ;;
            gpu-*) label="llama.cpp's GPU backend" ;;
            java-*) label="a Java runtime" ;;
            *) label="Sahkar $version" ;;
        esac
        say "Downloading $label ($(megabytes "$bytes")) ..."
        archive=$stage/$name.tar.gz
        download "/download/$name.tar.gz" "$archive" "$(if [ -t 2 ]; then echo progress; fi)"
        [ "$(sha256_of "$archive")" = "$checksum" ] ||
            die "The download of $label has the wrong checksum. Run the command again; if that fails too, tell the pool's operator."
        tar -xzof "$archive" -C "$new" </dev/null || die "Cannot unpack $label in $root. Is the disk full?"
        rm "$archive"
    done <"$1"
    cat "$1" >>"$new/archives"
}

# Without a runtime from the pool, the launcher downloads a JDK at its first start.
install_java() {
    # shellcheck disable=SC2016 # expanded by the inner shell
    if [ -z "$download_java" ] && sh -c '. "$1" && find_java_home' sh "$new/bin/find-java.sh" >/dev/null 2>&1; then
        return
    fi
    fetch_manifest "java-$platform" "$stage/java"
    install_archives "$stage/java"
    if [ -d "$new/runtime" ] && ! "$new/runtime/bin/java" -version >/dev/null 2>&1; then
        say "The pool's Java runtime does not run on this system."
        rm -rf "$new/runtime"
    fi
}

clean_up() {
    status=$?
    if [ -n "$created_worker_data" ]; then rm -rf "$data/worker"; fi
    rm -rf "$stage"
    [ -d "$root/current" ] || rm -rf "$root/llama"
    rmdir "$root/versions" "$root" "$data" 2>/dev/null || true
    if [ $status != 0 ]; then say "$outcome"; fi
}

create_stage() {
    have_curl || have wget || die "Install wget, or a curl that is not a snap, and run the command again."
    have sha256sum || have shasum || die "Install sha256sum or shasum, and run the command again."
    { have tar && have gzip; } || die "Install tar and gzip, and run the command again."
    mkdir -p "$root" || die "Cannot create $root. Is the disk full or read-only?"
    for other in "$root"/.stage.*; do
        [ -d "$other" ] || continue
        if kill -0 "${other##*.}" 2>/dev/null && [ "${other##*.}" != $$ ]; then
            die "Another installer is running (process ${other##*.}). Wait for it to finish."
        fi
        rm -rf "$other"
    done
    stage=$root/.stage.$$
    new=$stage/version
    trap clean_up EXIT
    trap 'exit 130' INT
    trap 'exit 143' TERM HUP
    require_space $min_free_bytes
    mkdir -p "$new" || die "Cannot write to $root. Is the disk full or read-only?"
}

remove_stage() {
    rm -rf "$stage"
    trap - EXIT INT TERM HUP
}

fetch_program_manifest() {
    detect_platform
    wanted=sahkar,llama-$platform
    if needs_gpu_backend; then wanted=$wanted,gpu-$platform; fi
    say "Asking $base_url for its version ..."
    fetch_manifest "$wanted" "$stage/program"
    grep -q '^sahkar ' "$stage/program" || die "$base_url offers no download. Tell the pool's operator."
}

stage_version() {
    install_archives "$stage/program"
    install_java
    download_signed /install.sh "$new/bin/install.sh"
    printf '%s\n' "$base_url" >"$new/pool"
    "$new/bin/sahkar" version </dev/null >/dev/null || die "Sahkar $version does not start on this machine; see the error above."
}

# Of the version in folder $1. If that fails, the command says what is lost, and the worker uses a bundled llama.cpp.
install_llama() {
    [ -f "$1/lib/llama-archives.txt" ] || return 0
    backend=
    case "$settings " in *' gpu=off '*) backend=$cpu_backend ;; esac
    if lends_engine || grep -qs '^ *worker\.gpu *= *off' "$config"; then backend=$cpu_backend; fi
    code=0
    "$1/bin/sahkar" llama --mirror "${SAHKAR_FETCH_LLAMA:-$base_url/download/llama}" ${ca_file:+--mirror-ca "$ca_file"} \
        ${backend:+--backend "$backend"} </dev/null || code=$?
    [ $code != 130 ] || exit 130 # Ctrl-C
}

point_current_to() { ln -sfn "$1" "$root/current"; }

keep_version() {
    mkdir -p "$root/versions"
    folder=versions/$version-$(sha256_of "$new/archives" | cut -c 1-8)
    if [ -e "$root/$folder" ]; then folder=$folder-$$; fi
    mv "$new" "$root/$folder"
}

activate() {
    previous=$(readlink "$root/current" || true)
    keep_version
    point_current_to "$folder"
}

# A worker in a terminal may still use any of them.
remove_old_versions() {
    if [ -z "$worker" ] && worker_is_running && ! service_is_active; then return; fi
    for old in "$root"/versions/*; do
        if [ "$old" != "$root/$folder" ] && [ "$old" != "$root/$previous" ]; then rm -rf "$old"; fi
    done
}

worker_is_running() {
    pid=$(cat "$data/worker/worker.pid" 2>/dev/null) || return 1
    if [ -d /proc/self ]; then grep -qs coop.sahkar "/proc/$pid/cmdline"; else kill -0 "$pid" 2>/dev/null; fi
}

is_mac() { [ "$(uname -s)" = Darwin ]; }

has_service_manager() { is_mac || { [ -d /run/systemd/system ] && systemd_control show-environment >/dev/null 2>&1; }; }

systemd_control() { if [ "$(id -u)" = 0 ]; then systemctl "$@"; else systemctl --user "$@"; fi; }

has_service() {
    if is_mac; then
        [ -f "$agent" ]
    else
        systemd_control cat sahkar-worker 2>/dev/null | sed 's/%%/%/g' | grep -qF "$root/current/"
    fi
}

service_is_active() {
    has_service && if is_mac; then
        launchctl print "gui/$(id -u)/coop.sahkar.worker" 2>/dev/null | grep -q 'state = running'
    else
        systemd_control is-active --quiet sahkar-worker
    fi
}

service_restart() {
    if is_mac; then launchctl kickstart -k "gui/$(id -u)/coop.sahkar.worker"; else systemd_control restart sahkar-worker; fi
}

# A process that nobody has waited for yet is a zombie.
is_alive() { kill -0 "$1" 2>/dev/null && ! grep -qs '^State:.Z' "/proc/$1/status"; }

restart_worker() { # the service, or else process $worker with the command line in the arguments
    if [ -z "$worker" ]; then
        service_restart
        return
    fi
    kill "$worker" 2>/dev/null || true
    waited=0
    while is_alive "$worker"; do
        [ $((waited += 1)) -le $max_restart_seconds ] || kill -9 "$worker"
        sleep 1
    done
    (restore_locale && exec nohup "$launcher" "$@" </dev/null) &
    worker=$!
}

# Fails unless the worker keeps running. After an automatic upgrade, it must also delete the file 'starting'.
restart_and_watch() {
    say "Restarting the worker; it hands over its running requests first ..."
    restart_worker "$@" || return 1
    waited=0
    while [ $((waited += 1)) -le $service_check_seconds ] || [ -f "$root/starting" ]; do
        sleep 1
        [ $waited -le $max_restart_seconds ] || return 1
        if [ -z "$worker" ]; then service_is_active; else is_alive "$worker"; fi || return 1
    done
}

restart_or_roll_back() {
    if restart_and_watch "$@"; then return; fi
    point_current_to "$previous"
    rm -f "$root/starting"
    echo "$version" >"$root/rolled-back"
    restart_worker "$@" || true
    rm -rf "${root:?}/$folder"
    die "The worker did not stay up with Sahkar $version, so the previous version was restored. 'sahkar service show worker' has the log."
}

join_pool() {
    [ -d "$data/worker" ] || created_worker_data=yes
    set --
    for setting in $settings; do set -- "$@" "--$setting"; done
    SAHKAR_JOIN=$token "$new/bin/sahkar" worker --join-only "$@" ${engine:+"--engine=$engine"} </dev/null ||
        die "This machine did not join. If its token was refused, get a new command from $base_url/join."
    created_worker_data=
}

remove_settings() { # those whose names match the pattern $1
    [ -f "$config" ] || return 0
    sed "/^ *worker\\.$1 *=/d" "$config" >"$config.new"
    cat "$config.new" >"$config" # keeps the file's mode
    rm "$config.new"
}

save_settings() {
    for setting in $settings; do
        mkdir -p "${config%/*}"
        remove_settings "${setting%%=*}"
        if [ -s "$config" ] && [ -n "$(tail -c 1 "$config")" ]; then echo >>"$config"; fi
        printf 'worker.%s\n' "$setting" >>"$config"
    done
}

# Sets $sahkar to what the donor types. Another installation on the PATH, such as a coordinator's, is not shadowed.
link_command() {
    sahkar=$launcher
    found=$(command -v sahkar || true)
    if [ "$(readlink "$link" || true)" != "$launcher" ]; then
        if [ -n "$found" ] || [ -e "$link" ] || ! { mkdir -p "${link%/*}" && ln -sf "$launcher" "$link"; }; then return; fi
    fi
    if [ "$(command -v sahkar || true)" = "$link" ]; then sahkar=sahkar; else sahkar=$link; fi
}

print_next_steps() {
    case $sahkar in "$HOME"/*) sahkar=\~${sahkar#"$HOME"} ;; esac
    say ""
    say "Sahkar $version is installed."
    say "  $sahkar worker       lend this machine; Ctrl-C stops it"
    say "  $sahkar upgrade      install the pool's current version"
    say "  $sahkar uninstall    remove Sahkar"
    say ""
}

restore_locale() { if [ -n "$user_locale" ]; then LC_ALL=$user_locale; else unset LC_ALL; fi; }

start_worker() {
    if [ "$start" = no-start ]; then return; fi
    if worker_is_running; then
        say "A worker is already running. Restart it to use this installation."
        return
    fi
    if [ -z "$start" ] && has_terminal && confirm "Keep the worker running after this terminal closes? [Y/n]" y; then
        if has_service_manager; then start=service; else start=background; fi
    fi
    restore_locale
    if [ "$start" = service ]; then
        code=0
        "$launcher" service install worker ${XDG_DATA_HOME:+--data "$data"} </dev/null || code=$?
        if [ $code = 0 ] || ! { is_mac && has_terminal && confirm "Run the worker in this terminal instead? [Y/n]" y; }; then exit $code; fi
        "$launcher" service remove worker </dev/null
    elif [ "$start" = background ]; then
        nohup "$launcher" worker </dev/null >/dev/null 2>&1 &
        say "The worker runs until '$sahkar drain' or the next boot. Its log is in $data/logs."
        return
    fi
    exec "$launcher" worker </dev/null
}

check_token() {
    if [ -z "$authority" ]; then
        settings="$settings coordinator=${base_url#http://}"
        return
    fi
    case $token in
        '') [ -f "$data/worker/tls/credentials.pem" ] ||
            die "The command has no join token. Copy all of it from $base_url/join." ;;
        sahkar-join-?*) ;;
        *) die "That is not a join token, which starts with sahkar-join-. Copy the command again from $base_url/join." ;;
    esac
}

is_same_pool() { # as that of the installed version; a pool may have changed its name
    [ "$(cat "$root/current/pool")" = "$base_url" ] ||
        { [ -n "$authority" ] && [ "$(cat "$data/worker/tls/ca.pem" 2>/dev/null)" = "$authority" ]; }
}

install() {
    check_token
    if [ -d "$root/current" ]; then
        outcome="The installed version was not changed."
        is_same_pool || die "This machine is set up for the pool at $(cat "$root/current/pool"). Run 'sahkar uninstall' first."
    fi
    if [ "$start" = service ] && ! has_service_manager; then
        die "--service needs systemd, which is not available here. Run the command without it."
    fi
    create_stage
    fetch_program_manifest
    stage_version
    install_llama "$new"
    join_pool
    save_settings
    activate
    outcome="The installation did not finish."
    link_command
    if [ -n "$previous" ] && service_is_active; then
        restart_or_roll_back
        start=no-start
    fi
    remove_old_versions
    remove_stage
    print_next_steps
    start_worker
}

# The pool's current script knows how to install the pool's current version.
upgrade() {
    outcome="The installed version was not changed."
    create_stage
    warned=yes # the script itself will warn
    download_signed /install.sh "$stage/install.sh"
    script=$(cat "$stage/install.sh")
    remove_stage
    restore_locale
    exec sh -c "$script" sh --apply-upgrade ${unattended:+"--unattended=$unattended"}
}

apply_upgrade() {
    outcome="The installed version was not changed."
    if [ -d "$root/current/runtime" ]; then download_java=yes; fi
    create_stage
    fetch_program_manifest
    cp "$stage/program" "$stage/offered"
    if grep -q '^java-' "$root/current/archives"; then
        fetch_manifest "java-$platform" "$stage/java"
        cat "$stage/java" >>"$stage/offered"
    fi
    if [ "$(cat "$stage/offered")" = "$(cat "$root/current/archives")" ]; then
        install_llama "$root/current"
        say "Sahkar $version is the pool's current version; there is nothing to upgrade."
        return
    fi
    stage_version
    install_llama "$new"
    if [ -n "$unattended" ]; then
        keep_version
        ln -sfn "$folder" "$root/next"
        return
    fi
    activate
    if service_is_active; then
        restart_or_roll_back
    elif worker_is_running; then
        say "The running worker keeps the previous version until you restart it."
    fi
    remove_old_versions
    say "Upgraded to Sahkar $version."
}

# Makes the downloaded version current. A service's restart would kill this script too, so it first leaves the service.
switch_version() {
    if [ "$action" = switch ]; then
        if ! service_is_active; then
            worker=$PPID
        elif is_mac; then
            set -m # launchd kills the agent's process group
            sh "$0" --switch-service &
            return
        else
            set -- --quiet --collect --unit=sahkar-upgrade "--setenv=HOME=$HOME" sh "$0" --switch-service
            if [ "$(id -u)" = 0 ]; then exec systemd-run "$@"; else exec systemd-run --user "$@"; fi
        fi
    fi
    version=$(cat "$root/next/lib/release.txt")
    previous=$(readlink "$root/current")
    folder=$(readlink "$root/next")
    rm "$root/next"
    : >"$root/starting"
    point_current_to "$folder"
    restart_or_roll_back "$@"
    remove_old_versions
    say "Upgraded to Sahkar $version."
}

uninstall() {
    if [ -z "$delete_data" ] && [ -d "$data/worker" ] && has_terminal &&
        confirm "Also delete the worker's certificate, settings and model layers ($(du -sh "$data/worker" | cut -f 1))? [y/N]" n; then
        delete_data=yes
    fi
    if has_service; then "$launcher" service remove worker; fi
    if worker_is_running; then "$launcher" drain || die "The worker is still running, so nothing was removed."; fi
    if [ -d "$data/worker" ]; then
        "$launcher" drain --retire "$([ "$delete_data" = yes ] && echo delete || echo keep)" || true
    fi
    if [ "$(readlink "$link" || true)" = "$launcher" ]; then rm "$link"; fi
    rm -rf "$root"
    if [ "$delete_data" = yes ]; then
        # The same folders may hold an API key, or a coordinator's state.
        rm -rf "$data/worker" "$data"/logs/worker*
        remove_settings '[a-z-]*'
        [ -s "$config" ] || rm -f "$config"
        rmdir "$data/logs" "$data" "${config%/*}" 2>/dev/null || true
    fi
    say "Sahkar was removed."
    for kept in "$data" "${config%/*}" "${XDG_CACHE_HOME:-$HOME/.cache}/sahkar"; do
        if [ -d "$kept" ]; then say "Kept: $kept"; fi
    done
    if [ -d "$data/account" ]; then
        say "$data holds your account's API key and signing key. Delete it before you give this machine away."
    fi
}

main() {
    set -eu
    user_locale=${LC_ALL:-}
    export LC_ALL=C # In a Turkish locale, for example, [a-z] has no i.
    base_url='@BASE_URL@'
    base_url=${SAHKAR_POOL_URL:-$base_url} # for an upgrade from a pool whose address has changed
    authority='@AUTHORITY@'
    max_failures=4 # of one download, in a row and without progress
    max_attempts=100
    min_free_bytes=2000000
    service_check_seconds=8 # shorter than the service's RestartSec
    max_restart_seconds=600

    token=${SAHKAR_JOIN:-}
    unset SAHKAR_JOIN
    action=install start='' settings='' download_java='' delete_data='' ca_file='' created_worker_data='' warned=''
    unattended='' worker='' engine=''
    outcome="Nothing was installed."
    parse_options "$@"

    [ -n "${HOME:-}" ] || die "HOME is not set, so there is no folder to install in."
    case $HOME/ in *:* | *!/*)
        die "Java cannot run from $HOME, because a folder's name has a colon or ends with '!'. Run the command with HOME set to another folder."
        ;;
    esac
    root=$HOME/.local/lib/sahkar
    agent=$HOME/Library/LaunchAgents/coop.sahkar.worker.plist
    launcher=$root/current/bin/sahkar
    link=$HOME/.local/bin/sahkar
    data=${unattended:-${XDG_DATA_HOME:-$HOME/.local/share}/sahkar}
    config=${XDG_CONFIG_HOME:-$HOME/.config}/sahkar/config.properties
    if [ "$action" != install ] && ! [ -d "$root/current" ]; then
        die "Sahkar is not installed in $root. Run this as the user who installed it."
    fi
    case $action in
        install) install ;;
        upgrade) upgrade ;;
        apply-upgrade) apply_upgrade ;;
        switch | switch-service)
            shift
            switch_version "$@"
            ;;
        uninstall) uninstall ;;
    esac
}

{ main "$@"; }
