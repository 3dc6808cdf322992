package bugedit

func replicaEdits() packageEdits {
	return packageEdits{}
}
