package node

import "fmt"

// slowLinkRate is the rate in bytes a second below which a busy link is worth a warning. Above it, a block of the
// default size takes less than two seconds.
const slowLinkRate = 500_000

// whySlowLink returns why the node is behind if it waits for its link, or "". With one sender, the node cannot know at
// which end the link is slow.
func (n *Node) whySlowLink() string {
	link := n.net.BusyLink()
	if link == nil || link.BytesPerSecond >= slowLinkRate || !n.net.Sync().MustCatchUp() {
		return ""
	}
	n.linkWasSlow.Store(new(n.cfg.Now()))
	why := "the link between this node and the peer that sends its blocks is the limit"
	if link.IsOwnLimit() {
		why = fmt.Sprintf("this node's own link is the limit, since %d peers together are no faster", len(link.Senders))
	}
	return fmt.Sprintf("%s: blocks arrive at about %.0f kbit/s", why, link.BytesPerSecond*8/1000)
}

// catchingUpWith returns why a node is behind that lacks a block.
func (n *Node) catchingUpWith(height uint64) string {
	return n.withSlowLink(fmt.Sprintf("it is catching up with block %d", height))
}

// withSlowLink completes a sentence that says that the node is behind, if its link is the reason.
func (n *Node) withSlowLink(why string) string {
	if link := n.whySlowLink(); link != "" {
		return why + ", and " + link
	}
	return why
}
