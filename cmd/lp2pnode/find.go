package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/abbrev"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/records/walk"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

const aboutLookups = `

The answer comes without a proof, so you have to trust the node. The exit status is 0 if the node
has a matching record, 1 if it has none, and 2 if no answer is available.`

// lookup is the part that find, history and records share.
type lookup struct {
	*cli
	from, after, limit string
	reverse            bool

	node  *client.Client
	query client.RecordQuery
	most  int     // --limit
	taken int     // records so far
	size  *uint64 // that a recorded file must have, if it is known
}

func newFind(c *cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "find FILE|HASH",
		Short: "Show whether, when and by whom a file was recorded.",
		Long: `Show whether, when and by whom a file was recorded, starting with the oldest record. Pass the file,
its SHA-256 hash, or - for standard input. Only the hash is sent to the node. The hash may be
abbreviated as in the lists, or to a prefix of at least eight digits.

The command cannot find the files of an archive or the lines of a log, because only their Merkle
root is on the chain. To check those, use lp2pnode verify with their receipt file.` + aboutLookups,
		Example: "  lp2pnode find report.pdf\n  lp2pnode find report.pdf --from 12D3KooW… --receipt report.json",
	}
	receipt := cmd.Flags().String("receipt", "", "Write the receipt of the first record to this new `FILE`.")
	return c.withLookup(cmd, func(ctx context.Context, l *lookup, file string) error {
		if cmd.Flags().Changed("receipt") {
			if err := safefile.Check(*receipt); err != nil {
				return usagef("--receipt: %w", err)
			}
			ctx = c.keepTrying(ctx)
		}
		return l.find(ctx, file, *receipt)
	})
}

func newHistory(c *cli) *cobra.Command {
	return c.withLookup(&cobra.Command{
		Use:   "history NAME",
		Short: "Show the records about a subject, newest first.",
		Long: `Show the records about a subject, newest first. You give a record its subject with lp2pnode record
--subject.

A record supersedes or withdraws only the previous record from the same issuer, so each issuer has
its own current record. The issuer is the organisation, or the signing key on a chain without
organisations.` + aboutLookups,
		Example: "  lp2pnode history reports/2026\n  lp2pnode history pallet-17 --reverse --from 12D3KooW…",
	}, func(ctx context.Context, l *lookup, name string) (err error) {
		if name, err = l.expandUnlessSubject(ctx, name); err != nil {
			return err
		}
		l.query.Subject, err = job.Subject(ctx, l.node, name)
		if jobCode(err) == job.CodeBehind { // the list warns that the node is behind
			l.query.Subject, err = record.CleanSubject(name)
		}
		if err != nil {
			return err
		}
		l.query.NewestFirst = !l.reverse
		list := newRecordList(c)
		defer list.close()
		page, err := l.eachPage(ctx, list.add)
		if err == nil {
			err = list.end(page, page)
		}
		if err != nil {
			return err
		}
		err = l.conclude(page, fmt.Sprintf("about %q", l.query.Subject))
		if err != nil && l.isTransaction(ctx, l.query.Subject) { // a record without a subject is not listed under its own ID
			return fmt.Errorf("%w; to see the transaction itself, run lp2pnode tx %s", err, l.query.Subject)
		}
		return err
	})
}

// isTransaction reports whether a text is the ID of a transaction that the node knows.
func (l *lookup) isTransaction(ctx context.Context, text string) bool {
	id, err := input.Hash(text)
	if err != nil {
		return false
	}
	status, err := l.node.Transaction(ctx, id)
	return err == nil && status.Transaction.Transaction != nil
}

// expandUnlessSubject returns the ID of the transaction that a name abbreviates. If the name is the
// subject of a record, or abbreviates nothing, it stays.
func (l *lookup) expandUnlessSubject(ctx context.Context, name string) (string, error) {
	if !abbrev.Unmistakable(abbrev.Transaction, name) {
		return name, nil
	}
	page, err := l.node.FindRecords(ctx, client.RecordQuery{Subject: name, Limit: 1})
	if err != nil || len(page.Records) > 0 {
		return name, err
	}
	id, err := l.expand(ctx, l.node, name, abbrev.Transaction)
	if errors.Is(err, errNoMatch) {
		return name, nil
	}
	return id, err
}

// errNoRecord is the only error of a lookup that has exit status 1.
var errNoRecord = errors.New("no record")

// withLookup makes a command list records.
func (c *cli) withLookup(cmd *cobra.Command, run func(ctx context.Context, l *lookup, argument string) error) *cobra.Command {
	l := &lookup{cli: c}
	return c.withSettings(l.addFlags(cmd), func(ctx context.Context, args []string) error {
		ctx = waitWhileBehind(ctx)
		err := l.parseFlags(ctx, cmd)
		if err == nil {
			err = run(ctx, l, args[0])
		}
		if errors.Is(err, errNoRecord) {
			return fmt.Errorf("%w%s", err, c.env.adviseOnPredecessors(ctx, l.node))
		}
		return asUsage(err)
	}, "data-dir")
}

func (l *lookup) addFlags(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().StringVar(&l.from, "from", "", "Show only the records from this `ADDRESS`. You can also name an organisation or one of your keys.")
	cmd.Flags().StringVar(&l.limit, "limit", "20", "Show at most `N` records.")
	cmd.Flags().StringVar(&l.after, "after", "", "Continue after this `POSITION`, which the command prints when there are more records.")
	cmd.Flags().BoolVar(&l.reverse, "reverse", false, "Reverse the order.")
	return l.withWide(l.withAPI(onlyReads(cmd)))
}

func (l *lookup) parseFlags(ctx context.Context, cmd *cobra.Command) error {
	most, err := input.Uint(l.limit, 1, 100_000)
	if err != nil {
		return fmt.Errorf("--limit: %w", err)
	}
	l.most, l.query.After = int(most), input.Token(l.after)
	if cmd.Flags().Changed("from") && input.Token(l.from) == "" {
		return errors.New("--from is empty: pass the address that signed the records, or its organisation")
	}
	if l.node, err = l.options.client(ctx); err != nil || l.from == "" {
		return err
	}
	if err := l.parseFrom(ctx, input.Token(l.from)); err != nil {
		return fmt.Errorf("--from: %w", err)
	}
	return nil
}

// parseFrom reads --from. If an organisation and one of the user's keys have the name, it means the organisation.
func (l *lookup) parseFrom(ctx context.Context, from string) (err error) {
	var unknown error
	if _, name, _ := input.Issuer(from); name != "" && hasOrganisations(ctx, l.node) {
		all, err := l.node.Organisations(ctx)
		if err != nil {
			return err
		}
		var o client.Organisation
		if o, unknown = activeOrganisation(all, name); o.Name != "" {
			l.query.Organisation = name
			return nil
		}
	}
	if l.query.From, err = (&keyring{cli: l.cli}).lookUpAddress(ctx, l.node, from); err != nil {
		return cmp.Or(unknown, err)
	}
	return nil
}

// found is the JSON of find.
type found struct {
	*client.RecordPage
	SHA256  chain.Hash   `json:"sha256"`
	Receipt *receiptFile `json:"receipt,omitempty"`
}

func (l *lookup) find(ctx context.Context, file, receipt string) (err error) {
	path, err := l.hash(ctx, file)
	if err != nil {
		return err
	}
	l.query.NewestFirst = l.reverse
	answer := found{SHA256: l.query.SHA256}
	list := newRecordList(l.cli)
	defer list.close()
	if answer.RecordPage, err = l.eachPage(ctx, list.add); err != nil {
		return err
	}
	if !l.json {
		err = list.printTable(answer.RecordPage)
	}
	if err == nil && receipt != "" && list.first != nil {
		if answer.Receipt, err = newWaiter(l.cli, l.node, list.first.ID).writeReceipt(ctx, receipt); err == nil && list.first.File != nil {
			answer.Receipt.recorded = path
		}
	}
	if err == nil && l.json {
		err = list.end(answer.RecordPage, answer)
	} else {
		err = l.show(func(out *printer, f found) {
			if f.Receipt != nil {
				out.printf("\n")
				printReceiptFile(out, f.Receipt)
			}
		})(answer, err)
	}
	if err != nil {
		return err
	}
	if err = l.conclude(answer.RecordPage, "of "+file); err == nil || l.query.After != "" {
		return err
	}
	return fmt.Errorf("%w; find cannot see into archives and logs: check those with lp2pnode verify RECEIPT --file FILE", err)
}

// hash sets the hash of the query. It returns the path of the file, or "" if there is none.
func (l *lookup) hash(ctx context.Context, argument string) (path string, err error) {
	read := func(content io.Reader) error {
		file, err := record.HashFile("", content)
		l.query.SHA256, l.size = file.SHA256, &file.Size
		return err
	}
	switch info, err := os.Stat(argument); {
	case err == nil && info.IsDir():
		return "", fmt.Errorf("%s is a directory: name one file, or check an archive with lp2pnode verify RECEIPT --file %s", argument, pathArgument(argument))
	case err == nil:
		return argument, walk.ReadFile(ctx, argument, read)
	case argument == "-":
		return "", read(l.in)
	case errors.Is(err, fs.ErrNotExist) && abbrev.Unmistakable(abbrev.SHA256, argument):
		full, err := l.expand(ctx, l.node, argument, abbrev.SHA256)
		if errors.Is(err, errNoMatch) {
			return "", fmt.Errorf("there is no such file, and %w", err)
		}
		if err == nil {
			l.query.SHA256, err = chain.ParseHash(full)
		}
		return "", err
	default:
		var notHash error
		if l.query.SHA256, notHash = input.Hash(argument); notHash == nil {
			return "", nil
		} else if errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("%.80q is neither a file nor a SHA-256 of 64 hex digits (for a subject, use lp2pnode history)", argument)
		}
		return "", err
	}
}

// eachPage passes the node's pages to take, until they had the records of --limit. It returns what
// holds for all of them, without the records.
func (l *lookup) eachPage(ctx context.Context, take func(*client.RecordPage) error) (*client.RecordPage, error) {
	all, q := &client.RecordPage{Records: []client.RecordEntry{}}, l.query
	q.Truncate = !l.json // tables and CSV files show only the start of a text
	for {
		q.Limit = min(l.most-l.taken, 100)
		page, err := l.node.FindRecords(ctx, q)
		if err != nil {
			return all, err
		}
		page.Records = slices.DeleteFunc(page.Records, func(r client.RecordEntry) bool {
			return l.size != nil && r.File != nil && r.File.Size != *l.size // verify would reject it
		})
		l.taken += len(page.Records)
		all.Next, all.Height, all.Behind, q.After = page.Next, page.Height, cmp.Or(all.Behind, page.Behind), page.Next
		all.BehindCode = cmp.Or(all.BehindCode, page.BehindCode)
		if err := take(page); err != nil || page.Next == "" || l.taken >= l.most {
			return all, err
		}
	}
}

// warn says what the list lacks. also ends the advice on how to get the next page.
func (l *lookup) warn(page *client.RecordPage, also string) {
	if page.Behind != "" {
		l.settings.warnings.discard()
		fmt.Fprintf(l.err, "warning: the node may lack the latest records, because %s\n", printable(page.Behind))
	}
	if page.Next != "" && !l.json {
		fmt.Fprintf(l.err, "There may be more. To list them, repeat the command with --after %s%s\n", printable(page.Next), also)
	}
}

// conclude says what the list lacks. Its error matches errNoRecord.
func (l *lookup) conclude(page *client.RecordPage, what string) error {
	l.warn(page, ", and without any --receipt")
	if l.taken > 0 {
		return nil
	}
	if from := cmp.Or(l.query.Organisation, string(l.query.From)); from != "" {
		what += " from " + from
	}
	if l.query.After != "" {
		what += " after position " + l.query.After
	}
	err := fmt.Errorf("the node at %s has %w %s, up to its block %d", l.node.Redacted(), errNoRecord, what, page.Height)
	if page.Behind != "" {
		return fmt.Errorf("%w, but it may not have it yet", err)
	}
	return err
}

// statusText shows whether a record holds, and whether that can still change.
func statusText(r client.RecordEntry, behind bool) string {
	if behind && r.Standing.Status == record.Current {
		r.Standing.Status = record.Unknown
	}
	text := string(r.Standing.Status)
	if r.Withdrawal && r.Standing.Status == record.Current {
		text = "latest" // "current" would read as if the subject still held
	}
	if r.Standing.Status == record.Stolen {
		text = "STOLEN KEY"
	}
	if next := r.Standing.Successor; !r.Settled || next != nil && !next.Settled {
		text += " (not final)"
	}
	return text
}

func recordText(r client.RecordEntry) string {
	text := fmt.Sprintf("text %q", shorten(r.Text, 200))
	switch batch, notBatch := record.ParseBatch(r.Text); {
	case r.File != nil:
		text = fmt.Sprintf("file %q, SHA-256 %s", shorten(r.File.Name, 200), r.File.SHA256)
	case r.Withdrawal && r.Text == "":
		text = "withdrawal"
	case r.Withdrawal:
		text = fmt.Sprintf("withdrawal %q", shorten(r.Text, 200))
	case notBatch == nil && batch.Files > 0:
		text = "archive of " + count(batch.Files, "file")
	case notBatch == nil && batch.After == 0 && r.Subject != "":
		text = count(batch.Lines, "line") + " at the start of a log"
	case notBatch == nil:
		text = count(batch.Lines, "line") + " of a log"
	}
	if r.Subject != "" {
		text += fmt.Sprintf(", about %q", r.Subject)
	}
	return text
}
