package busiest

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/model/space"
	"github.com/dynamo-kv/dynamo/internal/server/top"
)

const (
	// barWidth is the number of characters for a share of 100 %.
	barWidth = 12
	// largeBytes is the size from which a key is marked.
	largeBytes = 1 << 20
)

func none() cell { return cell{"-", faint} }

// shareCell returns a bar and a percentage.
func shareCell(share float64) cell {
	share = min(share, 1)
	filled := int(math.Round(share * barWidth))
	c := cell{fmt.Sprintf("%s%s %5.1f%%", strings.Repeat("█", filled), strings.Repeat("·", barWidth-filled), 100*share), cyan}
	if filled == 0 {
		c.colour = faint
	}
	return c
}

func diskCell(n *top.Node, ms float64) cell {
	switch {
	case n.DiskHangs:
		return cell{"hangs", cli.Red}
	case ms == 0:
		return none()
	case ms >= float64(top.SlowTime.Milliseconds()): // each request that waits for this disk is slow
		return cell{durationText(ms), cli.Yellow}
	}
	return plain(durationText(ms))
}

func workCell(work []string) cell {
	if len(work) == 0 {
		return none()
	}
	return plain(strings.Join(work, ", "))
}

func sizeCell(bytes uint64) cell {
	if bytes >= largeBytes {
		return cell{space.Size(bytes), cli.Yellow}
	}
	return plain(space.Size(bytes))
}

func keyCell(k *top.Key) cell {
	c := plain(k.Name())
	if k.Hidden {
		c = cell{"(hidden)", faint}
	}
	switch k.Kind {
	case "":
		return none()
	case top.KindGuarded:
		c.text += fmt.Sprintf(" (guarded, db %d)", k.Database.Number())
	case top.KindCollection:
		c.text += " (rows)"
	}
	return c
}

// clientText returns a text such as "shop@10.0.0.7 (worker)".
func clientText(c *top.Client) string {
	text := cmp.Or(c.Address, "in the node's process")
	if c.User != "" {
		text = c.User + "@" + text
	}
	if c.Name != "" {
		text += " (" + c.Name + ")"
	}
	return text
}

func durationText(ms float64) string {
	switch {
	case ms >= 1000:
		return fmt.Sprintf("%.2f s", ms/1000)
	case ms < 1:
		return fmt.Sprintf("%.2f ms", ms)
	}
	return fmt.Sprintf("%.1f ms", ms)
}

func requestsText(n uint64) string {
	if n == 1 {
		return "1 request"
	}
	return grouped(n) + " requests"
}

// grouped returns a number such as 1,234,567.
func grouped(n uint64) string {
	if n < 1000 {
		return strconv.FormatUint(n, 10)
	}
	return fmt.Sprintf("%s,%03d", grouped(n/1000), n%1000)
}
