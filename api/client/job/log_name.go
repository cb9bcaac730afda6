package job

import "github.com/lp2pnode/lp2pnode/api/client"

// LogName gives the follower of package archive the name for the starts of its logs.
func (s *batchSender) LogName() string { return s.subject }

// Client lets package archive ask the node whether a receipt file is an old copy.
func (s *batchSender) Client() *client.Client { return s.node }
