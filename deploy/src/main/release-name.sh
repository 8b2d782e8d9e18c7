#!/bin/sh
# Prints the name of this checkout's release: version $1, and as its build id the commit's time in UTC and its hash.
set -eu
cd "$(dirname "$0")/../../.."
build=unknown # of sources without their Git history
if [ -e .git ] && commit=$(TZ=UTC git log -1 --no-show-signature --abbrev=8 --date=format-local:%Y%m%d%H%M --format=%cd.%h 2>/dev/null); then
    build=$commit$(git diff --quiet HEAD -- || echo .dirty)
fi
echo "$1+$build"
