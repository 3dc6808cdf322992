package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// numbersKey is the annotation of a command whose arguments may be negative numbers.
const numbersKey = "negative numbers"

// AllowNegativeNumbers makes [ProtectNumbers] apply to a command. None of its short flags may take a value.
func AllowNegativeNumbers(cmd *cobra.Command) {
	if cmd.Annotations == nil {
		cmd.Annotations = map[string]string{}
	}
	cmd.Annotations[numbersKey] = "allowed"
}

// ProtectNumbers returns a command line in which the parser takes an argument such as -5 for a number, and not for
// a flag. If there is one, it moves all arguments behind "--". Other command lines stay as they are.
func ProtectNumbers(root *cobra.Command, line []string) []string {
	cmd, words, err := root.Find(line)
	if err != nil || cmd.Annotations[numbersKey] == "" {
		return line
	}
	var flags, args []string
	for ; len(words) > 0 && words[0] != "--"; words = words[1:] {
		switch word := words[0]; {
		case word == "-" || !strings.HasPrefix(word, "-") || isNegative(word):
			args = append(args, word)
		case !takesValue(cmd, word):
			flags = append(flags, word)
		case len(words) == 1: // the value is missing, and "--" must not become it
			return slices.Concat(pathOf(cmd), flags, words)
		default:
			flags, words = append(flags, word, words[1]), words[1:]
		}
	}
	if !slices.ContainsFunc(args, isNegative) {
		return line
	}
	return slices.Concat(pathOf(cmd), flags, []string{"--"}, args, words[min(1, len(words)):])
}

// isNegative reports whether a word begins like a negative number.
func isNegative(word string) bool {
	return len(word) > 1 && word[0] == '-' && word[1] >= '0' && word[1] <= '9'
}

// takesValue reports whether a word is a flag whose value is the next word.
func takesValue(cmd *cobra.Command, word string) bool {
	f := cmd.Flags().Lookup(strings.TrimPrefix(word, "--"))
	return f != nil && f.NoOptDefVal == ""
}

// pathOf returns the words that name a command, without the name of the program.
func pathOf(cmd *cobra.Command) []string { return strings.Fields(cmd.CommandPath())[1:] }
