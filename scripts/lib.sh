#!/usr/bin/env bash
# Functions for the scripts that download tools and run servers. A script sets name, which begins its messages, and sources this file.
#
# Downloads go to WEIR_CACHE (default ~/.cache/weir), which all checkouts share. A server keeps its data, log, pid and port in the
# directory that its caller names, so any number of servers can run at once.

here=$(cd "$(dirname "${BASH_SOURCE[1]}")" && pwd)
# shellcheck disable=SC2034 # The scripts use it.
scripts=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
cache=${WEIR_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/weir}
mkdir -p "$cache"

say() { echo "${name:?}: $*" >&2; }

fail() {
	say "$@"
	exit 1
}

# usage prints the comment at the top of the script, and exits.
usage() {
	sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' "$here/${0##*/}" >&2
	exit 2
}

# locked NAME COMMAND... runs the command while no other process runs one under that name.
locked() (
	exec 9>"$cache/$1.lock"
	! command -v flock >/dev/null || flock 9
	"${@:2}"
)

# quietly COMMAND... shows the command's output only if it fails.
quietly() {
	local output
	output=$("$@" 2>&1) || fail "$1 failed:"$'\n'"$(tail -50 <<<"$output")"
}

apt_get() {
	local sudo=()
	[[ $(id -u) == 0 ]] || sudo=(sudo -n)
	locked apt "${sudo[@]}" env DEBIAN_FRONTEND=noninteractive apt-get -qq -y --no-install-recommends "$@" >/dev/null
}

# install_package PACKAGE installs a Debian package.
install_package() {
	say "installing $1"
	{ apt_get update && apt_get install "$1"; } || fail "$1 cannot be installed without apt-get and root; install it, and try again"
}

# need COMMAND PACKAGE installs the Debian package if the command is missing.
need() { command -v "$1" >/dev/null || install_package "$2"; }

# once DIR VERSION COMMAND... fills DIR by running the command, unless it has done so for the same VERSION.
once() { [[ -f $1/.complete && $(<"$1/.complete") == "$2" ]] || locked "$(cksum <<<"$1" | tr -d ' ')" fill "$@"; }

fill() {
	[[ ! -f $1/.complete || $(<"$1/.complete") != "$2" ]] || return 0
	say "fetching ${1#"$cache"/}"
	rm -rf "$1"
	mkdir -p "$1"
	"${@:3}"
	printf '%s\n' "$2" >"$1/.complete"
}

maven() {
	need javac default-jdk-headless
	need mvn maven
	quietly locked maven mvn -B -q "$@"
}

# copy_jars DIR POM [FLAG...] copies the dependencies of a POM from Maven Central.
copy_jars() {
	maven -f "$2" org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies -DoutputDirectory="$1" -DincludeScope=runtime "${@:3}"
}

# jars DIR POM [FLAG...] is copy_jars, once for each version of the POM.
jars() {
	need javac default-jdk-headless
	once "$1" "$(cksum <"$2")" copy_jars "$@"
}

# node_packages DIR SOURCE installs what SOURCE/package-lock.json lists into DIR/node_modules.
node_packages() {
	need node nodejs
	need npm npm
	(($(node -p 'parseInt(process.versions.node)') >= 20)) || fail "Node.js 20 or newer is required, and this is $(node --version)"
	once "$1/node_modules" "$(cksum <"$2/package-lock.json")" npm_ci "$@"
}

npm_ci() {
	cp "$2"/package{,-lock}.json "$1"
	quietly npm ci --prefix "$1" --ignore-scripts --no-audit --no-fund
}

# debian DIR PACKAGE unpacks a Debian package, and the libraries that this machine lacks for it. Nothing is installed.
debian() { once "$1" "$2" unpack_debian "$@"; }

unpack_debian() {
	local deb download=(apt-get -qq -y --no-install-recommends --download-only --reinstall -o Dir::Cache::archives="$1/debs/"
		-o Debug::NoLocking=1 -o APT::Sandbox::User=root install "$2")
	command -v apt-get >/dev/null || fail "there is no apt-get to fetch $2 with"
	mkdir -p "$1/debs/partial"
	if ! locked apt "${download[@]}" >/dev/null 2>&1; then
		apt_get update
		quietly locked apt "${download[@]}"
	fi
	for deb in "$1"/debs/*.deb; do
		dpkg -x "$deb" "$1"
	done
	rm -rf "$1/debs"
}

# server_arguments COMMAND DIR sets command and dir. The command fetch has no DIR.
server_arguments() {
	command=${1:-}
	[[ $command != fetch ]] || return 0
	[[ -n ${2:-} ]] || usage
	mkdir -p "$2"
	dir=$(cd "$2" && pwd)
}

answers() { (exec 3<>"/dev/tcp/127.0.0.1/$1") 2>/dev/null; }

# take_ports [FIRST] sets port to the first of four ports: FIRST, or those that the server had before, or free ones.
take_ports() {
	if [[ -n ${1:-} ]]; then
		echo "$1" >"$dir/port"
	elif [[ ! -f $dir/port ]]; then
		locked ports claim_ports
	fi
	# shellcheck disable=SC2034 # The scripts use it.
	port=$(<"$dir/port")
}

# A claim is a link to the port file of its server, and lasts as long as that file, also while the server is down. The range is
# below that of outgoing connections and that of internal/test/ports.
claim_ports() {
	local first
	mkdir -p "$cache/ports"
	for _ in {1..1000}; do
		first=$((6500 + RANDOM % 225 * 4))
		[[ $(cat "$cache/ports/$first" 2>/dev/null) != "$first" ]] || continue
		if ! { answers $first || answers $((first + 1)) || answers $((first + 2)) || answers $((first + 3)); }; then
			echo "$first" >"$dir/port"
			ln -sf "$dir/port" "$cache/ports/$first"
			return
		fi
	done
	fail "there are no free ports"
}

# runs PIDFILE TEXT holds while the process lives and has TEXT in its command line, and sets pid. After a reboot, another process
# may have the number.
runs() {
	[[ -f $1 ]] || return 1
	pid=$(<"$1")
	if [[ -d /proc/self ]]; then # A small container has no ps.
		grep -qsaF -- "$2" "/proc/$pid/cmdline"
	else
		[[ $(ps -o args= -p "$pid") == *"$2"* ]]
	fi
}

# running SERVER holds while the process that launch has started lives.
running() { runs "$dir/$1.pid" "${marker:-$dir/}"; }

# await_free_port PORT waits until nothing listens on the port. A killed server loses its command line before the kernel has freed
# its memory and closed its sockets, so the port may still accept connections when the process seems to be gone.
await_free_port() {
	for _ in {1..300}; do
		answers "$1" || return 0
		sleep 0.1
	done
	fail "another program listens on 127.0.0.1:$1"
}

# launch SERVER PORT COMMAND... starts a server in the background, unless it runs. The command must contain the directory.
launch() {
	running "$1" && return
	await_free_port "$2"
	setsid "${@:3}" </dev/null >>"$dir/$1.log" 2>&1 &
	echo $! >"$dir/$1.pid"
}

# await SERVER PORT waits until the server accepts connections.
await() {
	for _ in {1..1800}; do
		answers "$2" && return
		kill -0 "$(<"$dir/$1.pid")" 2>/dev/null || break
		sleep 0.1
	done
	finish "$1" KILL
	fail "$1 does not answer on 127.0.0.1:$2; the end of its log:"$'\n'"$(tail -20 "$dir/$1.log")"
}

# finish SERVER SIGNAL ends a server, by SIGKILL if it takes more than 30 s.
finish() {
	if running "$1"; then
		kill "-$2" "$pid"
		for _ in {1..600}; do
			# A process loses its command line before its locks and sockets, which are closed once no thread is left but a zombie.
			running "$1" || grep -qs '^State:.[^ZX]' "/proc/$pid"/task/*/status || break
			sleep 0.05
		done
		! running "$1" || kill -KILL "$pid"
	fi
	rm -f "$dir/$1.pid"
}
