package main

// screenExample is a command line with what it has to show. Without a line, the example only waits until the
// user's command in the background shows the text, and ends that command if the mode is untilShown.
type screenExample struct {
	user    string // anna, if it is empty
	line    string // the arguments, with the variables of screenValues and of earlier examples
	mode    exampleMode
	status  int
	shows   string       // a pattern for stage.see, which proves that the example has reached the real output
	awaits  string       // a pattern that a query has to print to a pipe before it runs on the terminal
	saveAs  string       // a file into which the match of shows is copied, as a user would copy it
	prepare func(*stage) // runs before the example
	isTall  string       // why a query may take more than one screen
}

type exampleMode int

const (
	oneRun       exampleMode = iota
	query                    // changes nothing, so its long values are compared with those that it prints to a pipe
	printsSource             // prints a script or a page, which has to be the same on a terminal as in a pipe
	untilShown               // gets Ctrl-C when it has shown the text
	inBackground             // goes on running when it has shown the text
)

// These patterns match a line that a user copies from the screen.
const (
	jsonLine = `^\{"[^\n]*\}$`
	longLine = `^\S{64,}$`
)

// screenScenes has an example of every command. The examples of a scene build on each other.
var screenScenes = map[string][]screenExample{
	"offline": offlineExamples,
	"mined":   minedExamples,
	"ledger":  ledgerExamples,
	"stake":   stakeExamples,
}

var offlineExamples = []screenExample{
	{line: "help", shows: "Usage:"},
	{line: "help all", shows: "validator"},
	{line: "help manual", shows: "backups"},
	{line: "help backups", shows: "restore"},
	{line: "record --help", shows: "Usage:"},
	{line: "run --help", shows: "Usage:"},
	{line: "ban", shows: "Usage:"},
	{line: "chain", shows: "Usage:"},
	{line: "checkpoint", shows: "Usage:"},
	{line: "completion", shows: "Usage:"},
	{line: "genesis", shows: "Usage:"},
	{line: "key", shows: "Usage:"},
	{line: "member", shows: "Usage:"},
	{line: "organisation", shows: "Usage:"},
	{line: "token", shows: "Usage:"},
	{line: "validator", shows: "Usage:"},
	{line: "writer", shows: "Usage:"},
	{line: "completion bash", mode: printsSource, shows: "complete"},
	{line: "completion fish", mode: printsSource, shows: "complete"},
	{line: "completion powershell", mode: printsSource, shows: "Completer"},
	{line: "completion zsh", mode: printsSource, shows: "compdef"},
	{line: "version", mode: query, shows: "lp2pnode"},
	{line: "explain nonce", mode: query, shows: "nonce"},
	{line: "status", status: exitFailure, shows: "no node"},
	{line: "genesis show $EVILFILE", status: exitUsage, shows: "发票"},
	{line: "doctor", mode: query, shows: "no node runs here"},
	{line: "config --config node.toml", mode: query, isTall: "it lists about forty settings", shows: "北京节点"},
	{line: "config check node.toml", shows: "node.toml"},
	{line: "config check wrong.toml", status: exitUsage, shows: "namme"},
	{line: "genesis show", mode: query, shows: "lan"},
	{line: "genesis hash", shows: "[0-9a-f]{64}"},
	{line: "genesis new --chain-id printed", shows: "printed"},
	{line: "key new --no-passphrase", shows: "12D3KooW"},
	{line: "key add clerk --ssh-agent clerk", prepare: (*stage).serveAgent, shows: "12D3KooW"},
	{line: "key export default --no-passphrase", shows: longLine, saveAs: "exported.key"},
	{user: "ben", line: "key import from-the-old-laptop exported.key --no-passphrase", shows: "12D3KooW"},
	{line: "key list", mode: query, shows: "clerk"},
	{line: "key show default", mode: query, shows: "12D3KooW"},
	{line: "lab run lesson.toml", shows: "has stopped"},
	{line: "lab --nodes 2", mode: untilShown, shows: "http://"},
}

var minedExamples = []screenExample{
	// The long interval keeps the tip fresh for doctor on a busy machine, and the constant difficulty sets the real pace.
	{line: "genesis new lab.json --chain-id our-lab --interval 1h --difficulty 1000 --window 0", shows: "our-lab"},
	{line: "key new --no-passphrase", shows: `(?P<ANNA>12D3KooW\w{44})`},
	{line: "key new savings --no-passphrase"},

	// Two nodes build a branch each before they meet, so that one of them has a reorg and a side branch.
	{line: "--genesis lab.json --name $BEIJING --mine=false", mode: inBackground, shows: "http://"},
	{line: "chain mine --text $TEXT", shows: jsonLine, saveAs: "a1.json"},
	{line: "chain submit a1.json", shows: "block 1"},
	{user: "ben", line: "run --genesis lab.json --mine=false", mode: inBackground, shows: "http://"},
	{user: "ben", line: "chain mine --text $HOSTILE --miner-address $ANNA", shows: jsonLine, saveAs: "b1.json"},
	{user: "ben", line: "chain submit b1.json"},
	{user: "ben", line: "chain mine --text $TEXT", shows: jsonLine, saveAs: "b2.json"},
	{user: "ben", line: "chain submit b2.json"},
	{user: "ben", mode: untilShown},
	{user: "ben", line: "run --name $SHANGHAI --mine=false --bootstrap $P2P_anna", mode: inBackground, shows: "http://"},
	{line: "forks", mode: query, awaits: "(?i)reverted", shows: "(?i)reverted"},
	{line: "peers", mode: query, awaits: "上海", shows: "上海"},
	{line: "status", mode: query, shows: "our-lab"},
	{line: "status --ready"},
	{line: "status --json", mode: query, isTall: "JSON has a line for each field", shows: "our-lab"},
	{line: "doctor --bootstrap $P2P_ben", mode: query, shows: "our-lab"},
	{user: "carl", line: "doctor --bootstrap $P2P_anna", mode: query, status: exitFailure, shows: "fix:"},
	{line: "blocks", mode: query, shows: "清屏.*实验"},
	{line: "miner", mode: query, shows: "50.0 %.*上海"},
	{line: "miner pause", status: exitFailure, shows: "--mine=false"},
	{line: "miner resume", status: exitFailure, shows: "--mine=false"},
	{line: "peers connect $P2P_ben", shows: "上海"},
	{line: "block 1", mode: query, shows: "清屏"},
	{line: "chain explain b2.json", mode: query, shows: "difficulty"},
	{line: "open", shows: "http://"},

	// Nobody mines yet, so the transactions stay in the mempool.
	{line: "send savings 5 --text $TEXT", shows: `(?P<PAYMENT>[0-9a-f]{64})`},
	{line: "record --text $HOSTILE", shows: "pending"},
	{line: "record $EVILFILE other.pdf", shows: "pending"},
	{line: "pool", mode: query, shows: "4 transactions"},
	{line: "send savings 5 --nonce 0 --out rival.jsonl", shows: "Nothing is sent yet"},
	{line: "chain submit rival.jsonl", status: exitFailure, shows: "1 payment: 1 contested"},
	{line: "tx $PAYMENT", mode: query, shows: "pending"},
	{line: "account", mode: query, shows: "balance"},
	{line: "account --history", mode: query, shows: "sent .* pending"},

	{line: "ban add $STRANGER --reason $TEXT"},
	{line: "ban list", mode: query, shows: "实验"},
	{line: "ban remove $STRANGER"},
	{line: "ban add $STRANGER --reason $HOSTILE"},
	{line: "ban list", mode: query, shows: "清屏"},
	{line: "token add prometheus-of-the-second-floor", shows: "http://"},
	{line: "token list", mode: query, shows: "prometheus"},
	{line: "token revoke prometheus-of-the-second-floor"},

	{user: "carl", line: "join $P2P_anna --genesis lab.json --name $BEIJING --block-data $HOSTILE --max-hashrate 10000", mode: inBackground, shows: "mined block"},
	{line: "record $FILE --subject $SUBJECT --receipt report.json", shows: `(?P<RECORD>[0-9a-f]{64})`},
	{line: "withdraw $SUBJECT --reason $TEXT --wait"},
	{line: "peers", mode: query, shows: "北京"},
	{user: "carl", line: "miner pause", shows: "is paused"},
	{user: "carl", line: "miner", mode: query, shows: "this node.*北京"},
	{user: "carl", line: "miner resume", shows: "has ended"},
	{user: "carl", mode: untilShown},
	{line: "tx $RECORD", mode: query, shows: "年度报告"},
	{line: "tx $PAYMENT", mode: query, shows: `^block (?P<HEIGHT>\d+)`},
	{line: "block $HEIGHT", mode: query, shows: "实验"},
	{line: "account savings --history", mode: query, shows: `received \S+ 5 `},
	{line: "chain explain $RECORD", mode: query, shows: "nonce"},
	{line: "records", mode: query, shows: "年度报告.*发票", isTall: "two of its records have long texts, which are wrapped"},
	{line: "records --csv records.csv"},
	{line: "find $FILE", mode: query, shows: "withdrawn"},
	{line: "find app.log", status: exitFailure},
	{line: "history $SUBJECT", mode: query, shows: "年度报告"},
	{line: "receipt $RECORD", mode: query, isTall: "it prints a receipt", shows: "年度报告"},
	{line: "verify report.json --file $FILE", mode: query, isTall: "a verdict is no list", shows: "^VALID"},
	{line: "verify report.json --file other.pdf", mode: query, isTall: "a verdict is no list", status: exitFailure, shows: "NOT VALID"},
	{line: "watch --from-height 1", mode: untilShown, status: exitInterrupted, shows: "block 8"},
	{line: "watch --account savings --from genesis", mode: untilShown, status: exitInterrupted, shows: "5 from"},
	{line: "chain verify"},
	{line: "backup backup"},
	{line: "chain export blocks.jsonl"},
	{line: "peers forget all"},
	{mode: untilShown},

	{line: "restore backup --data-dir 恢复的数据📦"},
	{line: "chain import blocks.jsonl --genesis lab.json --data-dir imported"},
	{line: "chain rollback 2 --data-dir imported", shows: "removed"},
	{line: "chain use 恢复的数据📦"},
	{line: "chain list", mode: query, shows: "恢复"},
	{line: "chain forget 恢复的数据📦"},
}

var ledgerExamples = []screenExample{
	{line: "found union --organisation north --with east --rules 1 --announce /dns4/localhost/tcp/$PORT_anna --no-passphrase --name $BEIJING", mode: inBackground, shows: `(?P<CEREMONY>lp2pf1\w+)\s`},
	{user: "ben", line: "join $CEREMONY --organisation east --no-passphrase --name $SHANGHAI", mode: inBackground, shows: "first writer can record"},
	{shows: "first writer can record"},
	{line: "validator address", shows: `(?P<NORTH>12D3KooW\w{44})`},
	{user: "ben", line: "validator address", shows: `(?P<EAST>12D3KooW\w{44})`},
	{line: "validator adopt 2 --check", mode: query},
	{line: "validator adopt 2"},
	{user: "ben", line: "validator adopt 2"},
	{line: "status", mode: query, awaits: `rules +2`, shows: "union"},

	{line: "record $FILE --subject $SUBJECT --receipt report.json", shows: `(?P<RECORD>[0-9a-f]{64})`},
	{line: "record --text $HOSTILE --subject $SUBJECT --wait", shows: "recorded"},
	{user: "ben", line: "record --text $TEXT --wait", shows: "recorded"},
	{line: "record 档案 --receipt archive.jsonl"},
	{line: "record app.log --lines --receipt log.jsonl"},
	{line: "records", mode: query, shows: "实验.*年度报告"},
	{line: "records --follow", mode: untilShown, status: exitInterrupted, shows: "年度报告.*实验"},
	{line: "history $SUBJECT", mode: query, shows: "清屏.*年度报告"},
	{line: "find $FILE", mode: query, shows: "north"},
	{line: "tx $RECORD", mode: query, shows: `^block (?P<HEIGHT>\d+)`},
	{line: "block $HEIGHT", mode: query, shows: "north"},
	{line: "blocks", mode: query, shows: "北京"},
	{line: "watch --from-height 1", mode: untilShown, status: exitInterrupted, shows: "east"},
	{line: "account", mode: query, shows: "north"},
	{line: "account --history", mode: query, shows: "final"},
	{line: "peers", mode: query, shows: "上海"},
	{line: "pool", mode: query},
	{line: "doctor", mode: query, awaits: "none of 2 is missing", shows: "union"},
	{line: "verify report.json --file $FILE", mode: query, shows: "^VALID"},
	{line: "verify archive.jsonl --file 档案", mode: query, shows: "^VALID"},
	{line: "verify log.jsonl --file app.log", mode: query, shows: "^VALID"},
	{line: "verify log.jsonl --file follow.log", mode: query, status: exitFailure, shows: "NOT VALID"},
	{line: "receipt extract archive.jsonl 合同🤝.txt", mode: query, isTall: "it prints a receipt", shows: "合同"},
	{line: "receipt erase archive.jsonl 人事/工资表.csv"},
	{line: "receipt trim log.jsonl --out trimmed.jsonl"},
	{line: "receipt pack report.json --proof 证明.html"},
	{line: "checkpoint publish www --origin north.example.org/union --once", shows: "witness"},
	{line: "checkpoint proof report.json --policy trial.policy --checkpoints www", prepare: (*stage).writePolicy, mode: query, shows: "tlog-proof"},
	{line: "serve --address 127.0.0.1:0 --token-file serve.token", mode: untilShown, shows: "http://"},

	{line: "key new archive --no-passphrase"},
	{line: "writer request north --key archive", shows: longLine, saveAs: "writer.txt"},
	{line: "writer add writer.txt --key admin --label $LABEL --wait", shows: "王芳"},
	{line: "writer revoke archive --key admin --stolen-since 1 --wait", shows: "stolen"},
	{line: "writer list", mode: query, shows: "王芳"},

	{line: "invite --uses 2", shows: `(?P<INVITATION>lp2p1\w+)\s`},
	{user: "carl", line: "join $INVITATION --organisation south --no-passphrase", mode: inBackground, shows: `(?P<REQUEST>south:\S+)\s.*http://`},
	{line: "invite list", mode: query, awaits: "1 of 2", shows: "1 of 2"},
	{line: "invite list --json", shows: `(?P<INVITED>12D3KooW\w{44})`},
	{line: "invite revoke $INVITED"},
	{line: "member add $STRANGER"},
	{line: "member list", mode: query, shows: "12D3KooW"},
	{line: "member remove $STRANGER"},

	// One vote of two decides nothing, so the lists show open votes.
	{line: "approve $REQUEST --validator", shows: "south"},
	{line: "validator list", mode: query, shows: "上海"},
	{line: "organisation list", mode: query, shows: "south"},
	{line: "validator withdraw"},
	{line: "validator propose $EAST --power 2 --wait"},
	{line: "validator nominate $EAST"},
	{line: "key new successor --no-passphrase"},
	{line: "key new west --no-passphrase"},
	{line: "writer request west --key west", shows: longLine, saveAs: "west.txt"},
	{line: "organisation admit west.txt --wait"},
	{line: "writer request north --key successor", shows: longLine, saveAs: "north.txt"},
	{line: "organisation replace-key north.txt --wait"},
	{line: "organisation remove east --wait"},
	{line: "expel east"},
	{line: "chain end union"},
	{line: "chain list", mode: query, shows: "union"},

	{user: "ben", mode: untilShown},
	{line: "record --text $TEXT --wait=false", shows: "pending"},
	{line: "status", mode: query, awaits: "below the tip", isTall: "three votes are open"},
	{line: "doctor", mode: query, awaits: "fix:", isTall: "it has five findings with different causes", status: exitFailure, shows: "fix:"},
	{line: "peers", mode: query},
	{line: "validator recover --validator $NORTH --out recovery.json", shows: "recovery.json"},
	{line: "validator recover recovery.json --check", mode: query, shows: "[0-9a-f]{64}"},
	{mode: untilShown},
	{line: "validator recover recovery.json"},
}

var stakeExamples = []screenExample{
	{line: "key new --no-passphrase", shows: `(?P<ANNA>12D3KooW\w{44})`},
	{line: "genesis new stake.json --consensus stake --interval 200ms --validator ./data=100 --allocate $ANNA=1000"},
	{line: "genesis show stake.json", mode: query},
	{line: "run --genesis stake.json --data-dir data --mine-alone --name $BEIJING --block-data $TEXT", mode: inBackground, shows: "produced block"},
	{user: "ben", line: "key new --no-passphrase"},
	{user: "ben", line: "record follow.log --lines --follow --receipt follow.jsonl --api $API_anna", mode: inBackground},
	{line: "records", mode: query, awaits: "line of a log", shows: "line of a log"},
	{line: "validator bond 10 --key default --wait"},
	{line: "validator unbond 5 --key default --wait"},
	{line: "validator list", mode: query, shows: "12D3KooW|…"},
	{line: "status", mode: query},
	{user: "ben", mode: untilShown},
	{line: "backup backup --data-dir data"},
	{mode: untilShown},
	{line: "restore backup --data-dir data-2", prepare: (*stage).moveNodeKey},
	{line: "validator resume --data-dir data-2", shows: "votes again"},
}
