package job

// LogName gives the follower of package archive the name for the starts of its logs.
func (s *batchSender) LogName() string { return s.subject }
