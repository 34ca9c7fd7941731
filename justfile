# Commands for contributors. `just` lists them. (https://just.systems)

# The simulator as the gate builds it, with the assertions of a debug build.
gate_simulator := "--profile test --locked -p tintype-tests --bin simulate"

# List the recipes.
default:
    @just --list --unsorted

# Run the gate, or one step such as `just ci recovery -k restore`; `just ci help` lists them.
[positional-arguments]
ci *STEP:
    .ci/run "$@"

# Run the checks that take too long for `just ci`, on the release archives. Do so before a release.
ci-long:
    .ci/run long

# Install the tools that `just ci` and `just ci-long` need. Uses apt-get for those of the system.
tools:
    CI=true .ci/tools long

# Update the lock files of the workspaces in tests/ after a change of dependencies.
locks:
    for manifest in tests/fuzz/Cargo.toml tests/objects/Cargo.toml ledger/programs/Cargo.toml; do cargo update --workspace --manifest-path "$manifest" || exit; done

# Copy the version in Cargo.toml to all other manifests, templates and lock files.
version: && locks
    .ci/version --write
    cargo update --workspace

# Build the release archives for Linux into target/dist; `just dist x86_64` builds only one.
[positional-arguments]
dist *ARCHITECTURES:
    .ci/tools dist "$@"
    node/deploy/archive/build "$@"

# Format all code.
fmt:
    cargo fmt --all

# Run all lints.
lint: python-packages
    .ci/lint-rust
    .ci/lint

# Check the types for macOS on Apple silicon; nothing is linked or run.
check-macos:
    .ci/check-macos

# Run all tests; `just test -p tintype-node` runs those of one crate.
test *ARGS="--workspace":
    cargo test --locked {{ARGS}}

# Write docs/reference/commands.md again, and compare the references of settings and errors with the code.
references:
    TINTYPE_WRITE_DOCS=1 cargo test --locked --workspace --test tidy -- references error_codes

# Run the commands of the README and of docs/guide/testnet.md.
tour: (ci "terminal" "-p" "test_tour.py")

# Write the output that docs/guide/testnet.md shows, with the binary in TINTYPE, or the one that Cargo built last.
tour-output: python-packages
    target/python/bin/python -m harness.samples docs/guide/testnet.md

# Run all tests several times while all cores are busy, to find tests that fail now and then.
steady TIMES="3":
    #!/usr/bin/env bash
    set -euo pipefail
    cargo test --workspace --locked --no-run
    busy=()
    trap 'kill "${busy[@]}"' EXIT
    for _ in $(seq "$(getconf _NPROCESSORS_ONLN)"); do
        (while :; do :; done) &
        busy+=($!)
    done
    for _ in $(seq {{TIMES}}); do
        cargo test --workspace --locked
    done

# Test snapshots in an object store, with a real S3 server.
objects: (ci "objects")

# Upgrade a running testnet of an earlier release to this binary, under load.
upgrade-test *ARGS: (script "releases/upgrade.py" ARGS)

# Run random steps of users and operators on real processes, and judge all answers with a model.
search *ARGS="--seeds 200 --all-pairs --old": python-packages
    cargo build --release --locked --workspace --bin tintype --bin rust-user
    TINTYPE="${TINTYPE:-target/release/tintype}" target/python/bin/python tests/search/search.py {{ARGS}}

# Measure how far `tintype backup` is behind a chain under load.
backup-lag *ARGS: (script "recovery/backup_lag.py" ARGS)

# Test pruning, volumes, proxies, monitoring and packages with real programs; needs root and `just tools`.
operations *ARGS:
    .ci/run operations {{ARGS}}

# Check the package with lintian, and a rolling update of the StatefulSet without a quorum.
deploy-checks: (operations "-p 'slow_*.py'")

# Build the Debian package.
deb *ARGS:
    node/deploy/debian/build {{ARGS}}

# Play an operator's year on four hosts in network namespaces, by the commands of the manual.
year *ARGS:
    .ci/run year {{ARGS}}

# Check that disk, memory and restart follow the state and not the age, in about an hour.
soak *ARGS: (script "operations/soak.py" ARGS)

[private]
script FILE *ARGS: python-packages
    cargo build --release --locked
    TINTYPE="${TINTYPE:-target/release/tintype}" target/python/bin/python tests/{{FILE}} {{ARGS}}

# Record the fixtures of a release with its own binary.
record-release COMMIT *ARGS: python-packages
    target/python/bin/python tests/releases/record.py {{COMMIT}} {{ARGS}}

# Install the Python client and the test harness into target/python.
python-packages:
    .ci/python-packages

# Attack a testnet on this machine; `just hostile list` shows the attacks.
hostile *ARGS="list":
    cargo run --release --locked -p tintype-hostile -- {{ARGS}}

# Measure scenarios of docs/reference/benchmarks.md; `just benchmark --help` lists them.
benchmark *ARGS: python-packages
    target/python/bin/python tests/benchmarks/benchmark.py {{ARGS}}

# Run the benchmarks of the state tree. For a whole network, use `tintype bench`.
bench:
    cargo bench --locked -p tintype-ledger

# Fuzz one decoder until Ctrl-C or a failure, or list them; needs nightly Rust and cargo-fuzz.
fuzz TARGET="" *ARGS="":
    cargo +nightly fuzz {{ if TARGET == "" { "list" } else { "run" } }} --fuzz-dir tests/fuzz {{TARGET}} {{ARGS}}

# Fuzz each decoder for 10 M executions or ten minutes, from where the last run stopped.
fuzz-all *ARGS:
    tests/fuzz/run_all.py {{ARGS}}

# Check that tests notice changes to the rules of safety; needs cargo-mutants. Edits files in place.
mutants *ARGS:
    #!/usr/bin/env bash
    set -u
    # A mutant may allocate in an endless loop. Not every system can limit that.
    ulimit -v 8000000 2>/dev/null
    mkdir -p target/mutants.out
    status=0
    run() {
        # cargo-mutants passes if it finds nothing, as after a file was renamed.
        [ -n "$(cargo mutants --list "${@:2}")" ] || { echo "error: no mutants for $1" >&2; exit 1; }
        cargo mutants --in-place --output "target/mutants.out/$1" {{ARGS}} "${@:2}"
        # With 3, a test did not end. So it noticed its mutant, but another one may have been missed.
        case $? in
            0) ;;
            3) [ ! -s "target/mutants.out/$1/mutants.out/missed.txt" ] || status=2 ;;
            *) status=1 ;;
        esac
    }
    run certificates -p tintype-ledger -f ledger/src/certificate.rs -f ledger/src/block/rules.rs \
        -C --lib -- -- certificate block::tests light::tests::headers
    run bodies -p tintype-ledger -f ledger/src/block/mod.rs -C --lib -- -- block::
    run light -p tintype-ledger -f 'ledger/src/light/**' -C --lib -- -- light::
    run replica -p tintype-replica -f '**/consensus/{guard,verify}.rs' -f '**/inputs/peer_blocks/*.rs' \
        -C --lib -- -- consensus tests::{certificates,fetching,late}
    run validation -p tintype-replica -f '**/src/validation.rs' -C --lib
    exit "$status"

# Run the simulator; by default 100,000 seeds, each with a network and faults of its own.
simulate *ARGS="--swarm --seeds 100000":
    cargo run --release --locked -p tintype-tests --bin simulate -- {{ARGS}}

# Check that the simulator finds a fault from tests/simulator/undone. Edits files in place.
simulate-undefended COUNT="2000" FAULT="two-orders":
    #!/usr/bin/env bash
    set -eu
    patch=tests/simulator/undone/{{FAULT}}.patch
    git apply "$patch"
    trap 'git apply --reverse "$patch"' EXIT
    cargo build {{gate_simulator}}
    found="$(cargo run --quiet {{gate_simulator}} -- --swarm --seeds {{COUNT}})" || true
    echo "$found"
    [[ "$found" == *"$(sed -n 's/^Expected: //p' "$patch")"* ]] || { echo "error: the simulator missed the fault" >&2; exit 1; }

# Run one seed of the simulator again, and print everything that happens.
replay SEED:
    cargo run {{gate_simulator}} -- --replay --seed {{SEED}}

# Check the licences, sources and advisories of all dependencies; needs cargo-deny, osv-scanner and the internet.
deny *CHECKS="":
    cargo deny check {{CHECKS}}
    {{ if CHECKS =~ '^$|advisories|all' { quote(just_executable()) + " osv" } else { "" } }}

# Look up the crates of all lock files in OSV, which has advisories that RustSec lacks. Fails if OSV does not answer.
osv *ARGS:
    osv-scanner scan source --config .ci/osv-scanner.toml $(git ls-files '*Cargo.lock' | sed 's/^/--lockfile=/') {{ARGS}}

# Render the manual into target/book/html, and check its links; needs Python and npm.
book:
    .ci/book

# Record the README's terminal animation with the binary in TINTYPE, or the one that Cargo built last.
recording: python-packages
    target/python/bin/pip install --quiet termtosvg-ng==1.4.1
    target/python/bin/python docs/book/recording.py

# Build the documentation of all crates.
docs:
    RUSTDOCFLAGS="-D warnings" cargo doc --workspace --no-deps --locked
