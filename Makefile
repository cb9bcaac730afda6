.PHONY: release freeze bench

# Builds archives and packages for all targets into dist/. For one target:
#   make release TARGETS=linux/amd64
release:
	rm -rf dist
	deploy/release/build.sh $(TARGETS)

# Adds a release to those that deploy/compat holds every later version to:
#   make freeze COMMIT=v0.1.0
freeze:
	go test ./deploy/compat -count=1 -run '^TestFreeze$$' -freeze '$(or $(COMMIT),$(error name the release: make freeze COMMIT=v0.1.0))'

# Runs all benchmarks and prints a table of results, references and goals.
# See docs/performance.md.
bench:
	go run ./deploy/bench
