# Makes the tarball for tools/package: the programs, their libraries and loader, the licences and the installer. Sourced, never run.
# Its functions share make_tarball's variables.
# shellcheck shell=bash disable=SC2154

# bundle_library NAME [AS]: copies it, and all that it needs.
bundle_library() {
    local file copy=$tree/lib/${2:-${1##*/}}
    [ -e "$copy" ] && return 0
    for file in "$system"/{usr/,}lib/"$triplet/$1" ''; do
        [ -e "$file" ] && break
    done
    [ -n "$file" ] || fail "the library $1 isn't in $system/usr/lib/$triplet"
    install -m 755 "$file" "$copy"
    bundled+=("/lib/$triplet/$1")
    bundle_needed_libraries "$copy"
}

bundle_needed_libraries() {
    local needed names
    names=$(LC_ALL=C readelf -d "$1" | sed -n 's/.*(NEEDED).*\[\(.*\)\]/\1/p')
    for needed in $names; do
        case "$needed" in
        ld-linux*) bundle_library "$needed" autonomy-loader ;; # base/process/portable.c knows this name
        *) bundle_library "$needed" ;;
        esac
    done
}

bundle_program() {
    bundle_needed_libraries "$1"
    mv "$1" "$tree/lib"
    install -m 755 "$root/cmake/portable/launcher" "$1"
    ln -s ../lib/autonomy-loader "$tree/libexec/${1##*/}"
}

# For `autonomy fleet upgrade`: the version, and what is bundled so far. Folders end with a slash, and come before their files.
list_agent_files() (
    cd "$tree" || exit
    echo "${version:-$(project_version)} $arch"
    { find sbin/edged lib libexec -path lib/systemd -prune -o -type d -printf '%p/\n' -o -print && echo sbin/; } | LC_ALL=C sort
)

bundle_programs() {
    local program library
    mkdir "$tree/libexec" "$tree/lib/C.UTF-8" # under any other spelling, the system's locale could come first
    bundle_program "$tree/sbin/edged"
    # A library in the system's ld.so.preload may ask for the last three, which must match our C library.
    for library in gconv/UTF-16.so libdl.so.2 libpthread.so.0 librt.so.1; do bundle_library "$library"; done
    printf 'module %s UTF-16 1\n' 'UTF-16// INTERNAL' 'INTERNAL UTF-16//' >"$tree/lib/gconv-modules"
    cp /usr/lib/locale/C.utf8/LC_CTYPE "$tree/lib/C.UTF-8" # the same on both architectures
    list_agent_files >"$tree/AGENT"
    for program in "$tree"/{bin/*,sbin/autonomyd}; do bundle_program "$program"; done
}

# Prints the package, source package and source version of the file whose path ends with $1.
find_owner() {
    local list
    list=$(grep -l -- "$1\$" "${lists[@]}") || fail "no package has $1"
    if [ -n "$system" ]; then
        head -n 1 "$list"
    else
        dpkg-query -W -f "$OWNER_FORMAT" "$(basename "$list" .list)"
    fi
}

list_components() {
    local file package source source_version licence lists=(/var/lib/dpkg/info/*.list) row='%-20s %-15s %-32s %s\n'
    [ -z "$system" ] || lists=("$system"/DEBIAN/lists/*)
    mkdir "$tree/licences"
    cp -RL /usr/share/common-licenses "$tree/licences"
    cat <<T
autonomy is under Apache-2.0. Its tarball for $arch bundles these libraries from Debian $(distribution | tr -cd 0-9), unchanged.
libarchive and msgpack are linked into the programs. All others are shared libraries in lib/, which you may replace.
licences/ has their full terms. Their source is at https://snapshot.debian.org/package/SOURCE/VERSION/.

T
    # shellcheck disable=SC2059
    printf "$row" PACKAGE SOURCE VERSION LICENCE
    for file in "${bundled[@]}" "/$triplet/libarchive.a" /usr/include/msgpack.h; do find_owner "$file"; done | sort -u |
        while read -r package source source_version; do
            licence=$(sed -n "s/^$source  *//p" "$root/cmake/portable/licences.txt")
            [ -n "$licence" ] || fail "the tarball would bundle $package, but cmake/portable/licences.txt has no row for $source"
            cp "$system/usr/share/doc/$package/copyright" "$tree/licences/$package"
            # shellcheck disable=SC2059
            printf "$row" "$package" "$source" "$source_version" "$licence"
        done
}

warn_of_outdated_libraries() {
    local outdated
    outdated=$(apt list --upgradable 2>/dev/null | cut -d/ -f1 | grep -xFf <(ls "$tree/licences") | paste -sd' ') || return 0
    say "warning: apt has newer versions of these bundled libraries; upgrade them before you publish: $outdated"
}

# make_tarball BUILD SYSROOT ARCHITECTURE FILE. SYSROOT is empty for this machine's architecture.
make_tarball() {
    local stage=$1/tarball system=$2 arch=$3 tree triplet bundled=()
    tree=$stage/$(basename "$4" .tar.gz)
    triplet=$(dpkg-architecture -a "$arch" -q DEB_HOST_MULTIARCH 2>/dev/null)
    rm -rf "$stage"
    DESTDIR=$stage cmake --install "$1" --strip --prefix "/${tree##*/}" >/dev/null
    bundle_programs
    list_components >"$tree/COMPONENTS"
    [ -n "$system" ] || warn_of_outdated_libraries
    install -m 755 "$root/cmake/portable/install" "$tree"
    tar -c -C "$stage" --sort=name --owner=0 --group=0 --numeric-owner ${SOURCE_DATE_EPOCH:+"--mtime=@$SOURCE_DATE_EPOCH"} "${tree##*/}" |
        gzip -n >"$4.new"
    mv "$4.new" "$4"
    rm -rf "$stage"
    printf '%s\n' "$4"
}
