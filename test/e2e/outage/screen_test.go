//go:build e2e

package outage

import (
	"regexp"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/test/support/machinetest"
)

// These patterns are all that the tests know about the wording of the program.
var (
	programPattern = regexp.MustCompile(`kubectl.etcd.restore `)
	nextSteps      = regexp.MustCompile(`(?m)^next:\n((?:  .*\n)+)`)
	hintedCommand  = regexp.MustCompile(`(?ms)^\s*hint: .*?(kubectl.etcd.restore [^;\n]*)`)
	hintsAtHosts   = regexp.MustCompile(`(?m)^\s*hint: .*(add|with) --ssh`)
	hintsAtForce   = regexp.MustCompile(`(?i)remove .*--force-new-cluster`)
	hintsAtQuota   = regexp.MustCompile(`hint: raise --quota-backend-bytes`)
	lossLine       = regexp.MustCompile(`(?mi)^ +(?:loses|data loss):? +(\w+)`)
	noLoss         = regexp.MustCompile(`(?i)^(nothing|none|no)$`)
	reminder       = regexp.MustCompile(`(?m)^(waiting for .* \(|cp\d +\S+  )[0-9m]+s\b.*\n`) // only a slow machine prints these
	timestamp      = regexp.MustCompile(`\d{8}T\d{6}Z`)
	lacksBackup    = regexp.MustCompile(`(?i)snapshot|backup`)
	lostRestore    = regexp.MustCompile(`recover has no fix.*but the restore was to create`)
	majorityForgot = regexp.MustCompile(`Manual action required: .* started on empty disks`)
	networkLast    = regexp.MustCompile(`before you repair the network`)
	blamesNetwork  = regexp.MustCompile(`(?i)network|firewall|partition|peer\s+port|journalctl`) // etcd's log shows a partition, too

	// Comments between the steps.
	isCondition = regexp.MustCompile(`(?i)^# (only|if|unless|otherwise|when)\b`)
	needsAlone  = regexp.MustCompile(`no members apart from .* add their hosts`)
	needsGone   = regexp.MustCompile(`(?i)\b(gone|destroyed|stays? off)\b`)
	saysOn      = regexp.MustCompile(`(?i)\bpower on\b|\bstart the machine|\bstarts anyway\b`) // the user also tries the start that the advice forbids
	saysOff     = regexp.MustCompile(`(?i)\bpower ?off\b`)
	saysHurry   = regexp.MustCompile(`(?i)^# .*\bimmediately:`)
	saysStart   = regexp.MustCompile(`(?i)\bstart etcd\b`)
)

// risksOfLoss are the values of --accept with which the user gives up writes that a disk still has.
var risksOfLoss = []string{"loss", "divergent", "backup"}

// risksOfActions are the values of --accept with which the user lets recover start programs and change settings.
var risksOfActions = []string{"restart", "reconfigure"}

// riskOfDoubt is the value of --accept with which the user gives up writes that only the lost disks may have had.
const riskOfDoubt = "unproven"

// screen is the result of a command.
type screen struct {
	text string
	ok   bool
}

// steps returns the commands and comments that the screen lists, or else the command in its hint.
func (s screen) steps() (all []command) {
	if match := nextSteps.FindStringSubmatch(s.text); match != nil {
		for line := range strings.Lines(match[1]) {
			all = append(all, parseCommand(line))
		}
		return all
	}
	if hinted := s.hinted(); hinted != "" {
		return []command{hinted}
	}
	return nil
}

// hinted returns the command in the hint of an error, or "".
func (s screen) hinted() command {
	match := hintedCommand.FindStringSubmatch(s.text)
	if s.ok || match == nil {
		return ""
	}
	return parseCommand(match[1])
}

// announcesLoss reports whether a plan says that it loses something.
func (s screen) announcesLoss() bool {
	match := lossLine.FindStringSubmatch(s.text)
	return match != nil && !noLoss.MatchString(match[1])
}

// command is a line for a shell.
type command string

func newCommand(args string, machines []*machine) command {
	line := programName + " " + strings.TrimSpace(args)
	for _, m := range machines {
		line += " --ssh " + m.Name
	}
	return command(line + " --ssh-config " + machinetest.SSHConfig)
}

// parseCommand returns a printed line without a comment after it, in a form that needs no kubectl.
func parseCommand(line string) command {
	line, _, _ = strings.Cut(strings.TrimSpace(line), "  # ")
	return command(programPattern.ReplaceAllString(line, programName+" "))
}

func (c command) isComment() bool { return strings.HasPrefix(string(c), "#") }

func (c command) has(word string) bool { return slices.Contains(strings.Fields(string(c)), word) }

// verb returns the command of the program, or "" for another program.
func (c command) verb() string {
	if words := strings.Fields(string(c)); len(words) > 1 && words[0] == programName {
		return words[1]
	}
	return ""
}

// values returns all values of a flag.
func (c command) values(name string) (all []string) {
	for _, match := range regexp.MustCompile(name+`[ =](\S+)`).FindAllStringSubmatch(string(c), -1) {
		all = append(all, strings.Split(match[1], ",")...)
	}
	return all
}

// accepts reports whether --accept has one of these risks.
func (c command) accepts(risks ...string) bool {
	return slices.ContainsFunc(c.values("--accept"), func(risk string) bool { return slices.Contains(risks, risk) })
}

// machines returns the machines that a flag names.
func (c command) machines(w *world, name string) []*machine {
	return w.namedIn(strings.Join(c.values(name), " "))
}

// confirmed adds --yes to a command that asks.
func (c command) confirmed() command {
	if c.has("--yes") || !slices.Contains([]string{"recover", "restore", "rejoin"}, c.verb()) {
		return c
	}
	return c + " --yes"
}
