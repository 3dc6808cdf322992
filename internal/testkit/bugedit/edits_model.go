package bugedit

func modelEdits() packageEdits {
	return packageEdits{}
}
