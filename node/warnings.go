package node

// Warnings returns the problems that need an operator, although the node can be used and is ready.
func (n *Node) Warnings() (problems []Check) {
	for _, c := range []Check{checkFormerValidator(n), checkRemembered(n), checkReportedDuplicate(n), checkOpenMembers(n), checkRecoveries(n), checkVerified(n), checkConflictingBlocks(n), checkGrowth(n)} {
		if !c.OK {
			problems = append(problems, c)
		}
	}
	return problems
}
