package responder

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
)

const (
	service  = "_lp2p-00000001._udp.local."
	instance = "n0." + service
	host     = "n0.local."
	ms       = time.Millisecond

	announcement = "PTR + SRV TXT A A"
)

// sent is a packet as it appears on the link.
type sent struct {
	Packet[string]
	after time.Duration // the start of the wait in which it was sent
}

// String lists the types of the answers and of the additional records.
func (s sent) String() string {
	if !s.Msg.Response {
		return "query"
	}
	var words []string
	for i, r := range slices.Concat(s.Msg.Answer, s.Msg.Extra) {
		if i == len(s.Msg.Answer) {
			words = append(words, "+")
		}
		words = append(words, dns.TypeToString[r.Header().Rrtype])
	}
	if s.Unicast {
		words = append(words, "to", s.To)
	}
	return strings.Join(words, " ")
}

// link carries each multicast to all responders over both IP versions, in virtual time.
type link struct {
	testing.TB
	now   time.Time
	nodes []*Responder[string]
}

func newLink(t testing.TB, nodes int, seed uint64) *link {
	l := &link{TB: t, now: time.Unix(1e9, 0)}
	source := rand.New(rand.NewPCG(seed, 0))
	random := source.N[time.Duration]
	text := slices.Repeat([]string{strings.Repeat("x", 120)}, 4)
	for n := range nodes {
		i := Instance{Service: service, Name: fmt.Sprint("n", n), Text: text, IPs: [][]byte{{10, 0, 0, 1}, {10, 0, 1, 1}}}
		l.nodes = append(l.nodes, New[string](i, l.now, random))
	}
	return l
}

// settled returns a link whose responders have started, and stay quiet for five more seconds.
func settled(t testing.TB, nodes int, seed uint64) *link {
	l := newLink(t, nodes, seed)
	l.wait(6 * time.Second)
	return l
}

func (l *link) overWire(msg *dns.Msg) *dns.Msg {
	data, err := msg.Pack()
	received := new(dns.Msg)
	if err != nil || received.Unpack(data) != nil {
		l.Fatalf("cannot send %v: %v", msg, err)
	}
	return received
}

func (l *link) deliver(in Received[string]) {
	in.Msg = l.overWire(in.Msg)
	for _, r := range l.nodes {
		r.Receive(in, l.now)
	}
}

func (l *link) wait(d time.Duration) (all []sent) {
	began := l.now
	for {
		r := slices.MinFunc(l.nodes, func(a, b *Responder[string]) int { return a.Next().Compare(b.Next()) })
		if r.Next().Sub(began) > d {
			l.now = began.Add(d)
			return all
		}
		l.now = r.Next()
		for _, p := range r.Due(l.now) {
			p.Msg = l.overWire(p.Msg)
			all = append(all, sent{p, l.now.Sub(began)})
			if !p.Unicast {
				l.deliver(Received[string]{Msg: p.Msg, From: "node", SameSubnet: true})
				l.deliver(Received[string]{Msg: p.Msg, From: "node", SameSubnet: true, IPv6: true})
			}
		}
	}
}

type change func(*Received[string])

func ask(name string, kind uint16, changes ...change) Received[string] {
	msg := &dns.Msg{Id: 7, Question: []dns.Question{{Name: name, Qtype: kind, Qclass: dns.ClassINET}}}
	in := Received[string]{Msg: msg, From: "asker", SameSubnet: true}
	for _, apply := range changes {
		apply(&in)
	}
	return in
}

func legacy(in *Received[string])       { in.Legacy = true }
func direct(in *Received[string])       { in.Direct = true }
func overIPv6(in *Received[string])     { in.IPv6 = true }
func otherSubnet(in *Received[string])  { in.SameSubnet = false }
func otherAsker(in *Received[string])   { in.From = "other" }
func truncated(in *Received[string])    { in.Msg.Truncated = true }
func continued(in *Received[string])    { in.Msg.Question = nil }
func wantsUnicast(in *Received[string]) { in.Msg.Question[0].Qclass |= unicastBit }
func twice(in *Received[string])        { in.Msg.Question = slices.Repeat(in.Msg.Question, 2) }
func chaos(in *Received[string])        { in.Msg.Question[0].Qclass = dns.ClassCHAOS }
func update(in *Received[string])       { in.Msg.Opcode = dns.OpcodeUpdate }
func failure(in *Received[string])      { in.Msg.Rcode = dns.RcodeServerFailure }
func response(in *Received[string])     { in.Msg.Response = true }

func knows(name string, ttl int, rest string) change {
	record, err := dns.NewRR(fmt.Sprint(name, " ", ttl, " ", rest))
	if err != nil {
		panic(err)
	}
	return func(in *Received[string]) { in.Msg.Answer = append(in.Msg.Answer, record) }
}

func TestEachQuestionGetsItsAnswerAtTheRightTime(t *testing.T) {
	type queries = []Received[string]
	knowsUs := knows(service, 60, "PTR "+instance)
	for name, row := range map[string]struct {
		queries queries
		want    string
		delay   time.Duration // and up to 100 ms more, unless it is 0
	}{
		"service":               {queries{ask(service, dns.TypePTR)}, announcement, 20 * ms},
		"upper case":            {queries{ask(strings.ToUpper(service), dns.TypeANY)}, announcement, 20 * ms},
		"all services":          {queries{ask(allServices, dns.TypePTR)}, "PTR", 20 * ms},
		"SRV":                   {queries{ask(instance, dns.TypeSRV)}, "SRV + TXT A A", 0},
		"any of the instance":   {queries{ask(instance, dns.TypeANY)}, "SRV TXT + A A", 0},
		"host":                  {queries{ask(host, dns.TypeA)}, "A A", 0},
		"host over both":        {queries{ask(host, dns.TypeA), ask(host, dns.TypeA, overIPv6)}, "A A", 0},
		"several questions":     {queries{ask(host, dns.TypeA, twice)}, "A A", 20 * ms},
		"missing type":          {queries{ask(host, dns.TypeAAAA)}, "NSEC", 0},
		"missing shared type":   {queries{ask(service, dns.TypeA)}, "", 0},
		"other instance":        {queries{ask("n1."+service, dns.TypeTXT)}, "", 0},
		"other class":           {queries{ask(service, dns.TypePTR, chaos)}, "", 0},
		"other opcode":          {queries{ask(service, dns.TypePTR, update)}, "", 0},
		"error code":            {queries{ask(service, dns.TypePTR, failure)}, "", 0},
		"question in response":  {queries{ask(service, dns.TypePTR, response)}, "", 0},
		"known":                 {queries{ask(service, dns.TypePTR, knowsUs)}, "", 0},
		"known listing":         {queries{ask(allServices, dns.TypePTR, knows(allServices, 4500, "PTR "+service))}, "", 0},
		"known, but expiring":   {queries{ask(service, dns.TypePTR, knows(service, 59, "PTR "+instance))}, announcement, 20 * ms},
		"another one is known":  {queries{ask(service, dns.TypePTR, knows(service, 120, "PTR n1."+service))}, announcement, 20 * ms},
		"one address is known":  {queries{ask(host, dns.TypeA, knows(host, 120, "A 10.0.0.1"))}, "A + A", 0},
		"truncated":             {queries{ask(service, dns.TypePTR, truncated)}, announcement, 400 * ms},
		"known later":           {queries{ask(service, dns.TypePTR, truncated), ask("", 0, continued, knowsUs)}, "", 0},
		"known to another":      {queries{ask(service, dns.TypePTR, truncated), ask("", 0, continued, knowsUs, otherAsker)}, announcement, 400 * ms},
		"another still waits":   {queries{ask(service, dns.TypePTR, otherAsker), ask(service, dns.TypePTR, truncated), ask("", 0, continued, knowsUs)}, announcement, 20 * ms},
		"unicast":               {queries{ask(service, dns.TypePTR, wantsUnicast)}, announcement + " to asker", 20 * ms},
		"unicast, known":        {queries{ask(service, dns.TypePTR, wantsUnicast, knowsUs)}, "", 0},
		"unicast, never cached": {queries{ask(allServices, dns.TypePTR, wantsUnicast)}, "PTR", 20 * ms},
		"unicast, other subnet": {queries{ask(service, dns.TypePTR, wantsUnicast, otherSubnet)}, announcement, 20 * ms},
		"direct":                {queries{ask(service, dns.TypePTR, direct)}, announcement + " to asker", 20 * ms},
		"legacy":                {queries{ask(allServices, dns.TypePTR, legacy)}, "PTR to asker", 20 * ms},
		"legacy, direct":        {queries{ask(host, dns.TypeA, legacy, direct)}, "A A to asker", 0},
		"legacy, other subnet":  {queries{ask(host, dns.TypeA, legacy, otherSubnet)}, "A A", 0},
	} {
		for seed := range uint64(10) {
			l := settled(t, 1, seed)
			for _, in := range row.queries {
				l.deliver(in)
			}
			got := l.wait(3 * time.Second)
			if fmt.Sprint(got) != "["+row.want+"]" {
				t.Fatalf("%s: got %v, want %s", name, got, row.want)
			}
			if len(got) > 0 && (got[0].after < row.delay || got[0].after > row.delay+min(row.delay*5, 100*ms)) {
				t.Fatalf("%s: the answer came after %s, want a delay of %s", name, got[0].after, row.delay)
			}
		}
	}
}

func TestLateCopyOverTheOtherIPVersionIsNotAnsweredAgain(t *testing.T) {
	for _, row := range []struct {
		second Received[string]
		want   int
	}{{ask(service, dns.TypePTR, overIPv6), 0}, {ask(service, dns.TypePTR), 1}} {
		l := settled(t, 1, 0)
		l.deliver(ask(service, dns.TypePTR))
		l.wait(150 * ms)
		l.deliver(row.second)
		if got := l.wait(3 * time.Second); len(got) != row.want {
			t.Errorf("IPv6: %t: got %v, want %d answers", row.second.IPv6, got, row.want)
		}
	}
}

func TestEachTruncatedPacketExtendsTheWait(t *testing.T) {
	l := settled(t, 1, 0)
	l.deliver(ask(service, dns.TypePTR, truncated))
	l.wait(300 * ms)
	l.deliver(ask("", 0, continued, truncated))
	if got := l.wait(time.Second); len(got) != 1 || got[0].after < 400*ms {
		t.Errorf("got %+v, want one answer after at least 400 ms", got)
	}
}

func TestOnlyOneNodeListsTheServiceAndNeverBesideItsInstance(t *testing.T) {
	l := settled(t, 5, 0)
	l.deliver(ask(allServices, dns.TypePTR))
	l.deliver(ask(service, dns.TypePTR))
	counts := map[string]int{}
	for _, s := range l.wait(3 * time.Second) {
		counts[s.String()]++
	}
	if len(counts) != 2 || counts["PTR"] != 1 || counts[announcement] != 5 {
		t.Errorf("got %v, want one listing and five announcements", counts)
	}
}

func TestUniqueRecordsFlushCachesExceptInLegacyReplies(t *testing.T) {
	l := settled(t, 1, 0)
	for _, row := range []struct {
		in        Received[string]
		id        uint16
		questions int
		ttl       uint32
	}{
		{ask(service, dns.TypePTR), 0, 0, 120},
		{ask(service, dns.TypePTR, wantsUnicast), 7, 0, 120},
		{ask(service, dns.TypePTR, legacy), 7, 1, 10},
	} {
		l.deliver(row.in)
		msg := l.wait(time.Second)[0].Msg
		if msg.Id != row.id || len(msg.Question) != row.questions || !msg.Authoritative || msg.Truncated {
			t.Errorf("wrong header or questions:\n%v", msg)
		}
		for _, r := range slices.Concat(msg.Answer, msg.Extra) {
			h := r.Header()
			flushes := h.Rrtype != dns.TypePTR && !row.in.Legacy
			if h.Ttl != row.ttl || (h.Class&cacheFlushBit != 0) != flushes {
				t.Errorf("legacy: %t: got %v", row.in.Legacy, r)
			}
		}
	}
}

func TestLegacyReplyFitsTheResolversBuffer(t *testing.T) {
	l := settled(t, 1, 0)
	large := func(in *Received[string]) { in.Msg.SetEdns0(1232, false) }
	l.deliver(ask(service, dns.TypePTR, legacy, direct))
	l.deliver(ask(service, dns.TypePTR, legacy, direct, large))
	l.deliver(ask(instance, dns.TypeTXT, legacy, direct))
	got := l.wait(time.Second)
	if want := "[PTR + SRV to asker " + announcement + " to asker to asker]"; fmt.Sprint(got) != want || !got[2].Msg.Truncated {
		t.Errorf("got %v, want %s, and the last one truncated", got, want)
	}
}

func TestFloodOfQuestionsCausesFewPackets(t *testing.T) {
	l := settled(t, 1, 0)
	var multicasts []time.Time
	unicasts := 0
	for range 500 {
		for _, in := range []Received[string]{
			ask(service, dns.TypePTR), ask(host, dns.TypeA), ask(instance, dns.TypeSRV, truncated),
			ask(service, dns.TypePTR, legacy), ask(service, dns.TypePTR, wantsUnicast),
		} {
			l.deliver(in)
		}
		began := l.now
		for _, s := range l.wait(10 * ms) {
			if s.Unicast {
				unicasts++
			} else {
				multicasts = append(multicasts, began.Add(s.after))
			}
		}
	}
	if len(multicasts) < 5 || unicasts == 0 || unicasts > 5*maxUnicast {
		t.Errorf("got %d multicasts and %d unicasts in five seconds", len(multicasts), unicasts)
	}
	for i := 1; i < len(multicasts); i++ {
		if pause := multicasts[i].Sub(multicasts[i-1]); pause < time.Second {
			t.Errorf("only %s between two multicasts", pause)
		}
	}
}

func TestFirstQueriesSlowDownAndEachIsFollowedByOneAnnouncement(t *testing.T) {
	for seed := range uint64(20) {
		got := newLink(t, 1, seed).wait(11 * time.Second)
		if want := slices.Repeat([]string{"query", announcement}, 3); fmt.Sprint(got) != fmt.Sprint(want) {
			t.Fatalf("got %v, want %v", got, want)
		}
		first, second, third := got[0].after, got[2].after, got[4].after
		if first < 20*ms || second-first != time.Second || third-second != 2*time.Second {
			t.Errorf("queries after %s, %s and %s", first, second, third)
		}
	}
}

func TestOneQueryServesTheWholeLinkAndOneNodeAnnouncesItselfInBetween(t *testing.T) {
	for _, nodes := range []int{1, 30} {
		var queries, answers, beacons int
		var asked, announced time.Duration
		for _, s := range settled(t, nodes, 0).wait(6 * time.Minute) {
			if !s.Announces {
				queries++
				asked = s.after
				continue
			}
			if queries > 0 && s.after-asked <= 2*time.Second {
				answers++
			} else {
				beacons++
			}
			if silence := s.after - announced; silence > 10*time.Second {
				t.Errorf("none of %d nodes has announced itself for %s", nodes, silence)
			}
			announced = s.after
		}
		if queries < 8 || queries > 10 || answers < nodes*queries || answers > (nodes+1)*queries || beacons > 45 {
			t.Errorf("%d nodes sent %d queries, %d answers and %d other announcements in six minutes", nodes, queries, answers, beacons)
		}
	}
}

func TestOnlyAQueryThatAllAnswerReplacesOurOwn(t *testing.T) {
	for name, row := range map[string]struct {
		in       Received[string]
		replaces bool
	}{
		"plain":        {ask(service, dns.TypePTR), true},
		"all services": {ask(allServices, dns.TypePTR), false},
		"known answer": {ask(service, dns.TypePTR, knows(service, 120, "PTR n1."+service)), false},
		"truncated":    {ask(service, dns.TypePTR, truncated), false},
		"unicast":      {ask(service, dns.TypePTR, wantsUnicast), false},
		"direct":       {ask(service, dns.TypePTR, direct), false},
		"legacy":       {ask(service, dns.TypePTR, legacy), false},
	} {
		l := settled(t, 1, 0)
		asked := false
		for range 24 {
			l.deliver(row.in)
			asked = slices.ContainsFunc(l.wait(2*time.Second), func(s sent) bool { return !s.Msg.Response }) || asked
		}
		if asked == row.replaces {
			t.Errorf("%s: the responder asked: %t", name, asked)
		}
	}
}

func TestGoodbyeWithdrawsTheInstanceButNotTheService(t *testing.T) {
	l := settled(t, 1, 0)
	msg := l.overWire(l.nodes[0].Goodbye())
	if got := (sent{Msg: msg}).String(); got != "PTR SRV TXT A A" {
		t.Errorf("got %s", got)
	}
	for _, r := range msg.Answer {
		if r.Header().Ttl != 0 || r.Header().Name == allServices {
			t.Errorf("got %v", r)
		}
	}
}

func FuzzReceive(f *testing.F) {
	for _, in := range []Received[string]{
		ask(service, dns.TypePTR, truncated, knows(service, 120, "PTR "+instance)),
		ask(host, dns.TypeANY, wantsUnicast, knows(host, 120, "A 10.0.0.1")),
		ask(allServices, dns.TypePTR, response, knows(allServices, 120, "PTR "+service)),
	} {
		data, _ := in.Msg.Pack()
		f.Add(data, false, true)
	}
	f.Fuzz(func(t *testing.T, data []byte, isLegacy, sameSubnet bool) {
		msg := new(dns.Msg)
		if msg.Unpack(data) != nil {
			return
		}
		l := settled(t, 1, 0)
		r := l.nodes[0]
		r.Receive(Received[string]{Msg: msg, From: "asker", Legacy: isLegacy, SameSubnet: sameSubnet}, l.now)
		packets := r.Due(l.now.Add(time.Second))
		if len(packets) > 3 || !sameSubnet && slices.ContainsFunc(packets, func(p Packet[string]) bool { return p.Unicast }) {
			t.Errorf("got %v", packets)
		}
		if !r.Next().After(l.now.Add(time.Second)) {
			t.Error("the responder stays due")
		}
	})
}
