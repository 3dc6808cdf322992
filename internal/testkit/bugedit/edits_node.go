package bugedit

func nodeEdits() packageEdits {
	return packageEdits{}
}
