.PHONY: release freeze bench

# Builds the archives, packages, container images, documentation site and JavaScript package into dist/.
# SIGNING_KEY names the SSH key that signs the checksums. To build only some of it:
#   make release TARGETS="linux/amd64 site"
release:
	rm -rf dist
	deploy/release/build.sh $(TARGETS)

# Adds a release to those that test/compat holds every later version to:
#   make freeze COMMIT=v0.1.0
freeze:
	go test ./test/compat -count=1 -run '^TestFreeze$$' -freeze '$(or $(COMMIT),$(error name the release: make freeze COMMIT=v0.1.0))'

# Runs all benchmarks and prints a table of results, references and goals.
# See docs/performance.md.
bench:
	go run ./test/bench
