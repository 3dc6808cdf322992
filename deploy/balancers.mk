.PHONY: balancers-check
balancers-check: build ## test the files for nginx and HAProxy; needs Debian or Ubuntu, whose packages the first run unpacks
	@cd test/deploy/balancers && programs=$$(./unpack) && BALANCERS=$$programs $(GO) test -count=1 ./...

.PHONY: watchers-check
watchers-check: build ## restart all nodes in turn under 10,000 watchers behind HAProxy: make watchers-check WATCHERS=-watchers.kill
	@cd test/deploy/balancers && programs=$$(./unpack) && BALANCERS=$$programs \
		$(GO) test -count=1 -v -tags watchers -run '^TestWatchersInRollingRestart$$' . $(WATCHERS)
