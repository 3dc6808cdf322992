package bugedit

func backgroundEdits() packageEdits {
	return packageEdits{}
}
