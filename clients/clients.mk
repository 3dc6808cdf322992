# The clients for Python and TypeScript. These targets need Python 3.15 with pip, and Node.js with npm.

CLIENTS_TOOLS  := examples/python/.tools/installed clients/python/.frameworks/installed clients/typescript/node_modules \
	clients/typescript/test/node_modules
CLIENTS_PYTHON := cd clients/python && export PYTHONPATH="$(ROOT)/examples/python/.tools:$(ROOT)/clients/python/.frameworks" \
	PATH="$(ROOT)/examples/python/.tools/bin:$$PATH" RUFF_NO_CACHE=true
# The cases mostly wait for time limits, so more of them run at once than the machine has cores.
CLIENTS_TEST   := $(GO) test -tags clients -vet=off -count=1 -parallel 4 ./test/clients

.PHONY: clients-fmt
clients-fmt: $(CLIENTS_TOOLS) ## format both clients, and generate the Python client for threads from that for asyncio
	@$(CLIENTS_PYTHON) && ruff check --quiet --fix-only && ruff format --quiet && python3 generate.py
	@cd clients/typescript && npx biome check --write

.PHONY: clients-lint
clients-lint: $(CLIENTS_TOOLS) ## check the types and the style of both clients
	@$(CLIENTS_PYTHON) && ruff check && ruff format --diff && python3 generate.py --check && \
		python3 -m mypy --cache-dir .frameworks/cache .
	@cd clients/typescript && npx tsc --noEmit && npx tsc --project test && npx biome check --error-on-warnings

.PHONY: clients-check
clients-check: build $(CLIENTS_TOOLS) ## install the packages of both clients, and test them, their adapters and the Go client
	@$(CLIENTS_TEST)

.PHONY: clients-browser
clients-browser: build $(CLIENTS_TOOLS) ## run these cases and the manual's example in Chromium
	@$(CLIENTS_TEST) -run 'TestCases|TestManual' -clients chromium

# These suites sleep and expect answers within milliseconds, so they need a quiet machine and are no part of clients-check.
.PHONY: clients-frameworks
clients-frameworks: build $(CLIENTS_TOOLS) clients/python/.sources/unpacked ## run the tests that Django, limits and Keyv ship for backends
	@$(CLIENTS_TEST) -v -run TestSuitesOfFrameworks -clients.frameworks

.PHONY: clients-cost
clients-cost: build $(CLIENTS_TOOLS) ## measure the CPU time of both clients and of the nodes, beside redis-py and ioredis
	@$(CLIENTS_TEST) -v -timeout 30m -run TestCost -clients.cost

clients/python/.frameworks/installed: clients/python/test/requirements.txt
	@rm -rf $(@D) && $(EXAMPLES_PIP) --target $(@D) --requirement $< && touch $@

# Only the source packages have the frameworks' tests.
clients/python/.sources/unpacked: clients/python/test/requirements.txt
	@rm -rf $(@D) && python3 -m pip download --quiet --disable-pip-version-check --no-deps --no-binary django,limits \
		--constraint $< --dest $(@D) django limits
	@cd $(@D) && for name in django limits; do mkdir $$name && tar -xf $$name-*.tar.gz -C $$name --strip-components 1 || exit; done
	@touch $@

clients/python/.build/installed: clients/python/requirements-build.txt
	@rm -rf $(@D) && $(EXAMPLES_PIP) --target $(@D) --requirement $< && touch $@

clients/typescript/dist/index.js: clients/typescript/node_modules $(wildcard clients/typescript/src/*.ts)
	@cd clients/typescript && npm run --silent prepare >&2 && touch dist/index.js

clients/%/node_modules: clients/%/package-lock.json
	@cd $(@D) && npm ci --include dev --ignore-scripts --no-audit --no-fund --loglevel=error >&2
	@touch $@
