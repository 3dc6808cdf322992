// Package lab is the laboratory without its page: a simulated cluster that a person steers with actions, such as
// "put alice n1 cart tea" or "kill n2". docs/lab.md describes it for visitors, and web/lab shows it in a browser.
//
// A Script is a list of actions with the times between them. The same script always gives the same run, in a browser
// as in a terminal. A Session plays a script, adds actions to it, and moves through it in both directions. Machines
// cannot be copied, so it goes back by playing the script again.
//
// The checkers of package sim judge all that the clients see, with the version graphs of package audit. The action
// "off" turns a safety rule off with its seeded bug, and needs the overlay of package bugedit. Seeded bugs hold for the whole
// process, so with this tag only one goroutine may use sessions.
package lab
