# shellcheck shell=bash
# Lets a script use Git's pathspecs and hashes in any copy of the sources, with or without their history.

# Points Git at a new repository in directory $1, whose index has every file here that is not ignored.
index_sources() {
    export GIT_DIR=$1 GIT_WORK_TREE=$PWD
    git init --quiet --object-format=sha1
    git ls-files -z --others --exclude-standard | git -c core.safecrlf=false update-index --add --info-only -z --stdin
}

# Whether the baseline release can be built here: a source export or a shallow clone lacks its commit.
has_history() {
    git cat-file -e "$(cat "${BASH_SOURCE[0]%/*}/../deploy/src/test/released/baseline")^{commit}" 2>/dev/null
}
