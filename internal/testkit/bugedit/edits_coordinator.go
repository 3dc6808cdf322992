package bugedit

func coordinatorEdits() packageEdits {
	return packageEdits{}
}
