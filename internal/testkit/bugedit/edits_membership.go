package bugedit

func membershipEdits() packageEdits {
	return packageEdits{}
}
