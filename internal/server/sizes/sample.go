package sizes

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// SampleTimeout is the default timeout of Sample.
const SampleTimeout = 10 * time.Second

// A record costs its size in bytes, but at least minCost and at most maxCost.
const (
	minCost = 256
	// Without maxCost, a large record would always end the sample of its partition, and never be a part of it.
	maxCost = 8 << 10
	// sampleBudget is divided among the partitions. It pays for 131,072 small records. Guarded keys have a budget of their own.
	sampleBudget = 32 << 20
	// minRecords is the least number of records that a partition's budget pays for. Fewer say too little about its density.
	minRecords = 4
	// maxSpent limits a sample in a cluster with so many partitions that their budgets exceed sampleBudget.
	maxSpent = 4 * sampleBudget

	// A partition is dense if all its records would cost denseFactor times the average. Up to maxDense of these are read
	// again with denseBudget, which gives each an error of about 6 % or less.
	denseFactor = 8
	maxDense    = 16
	denseBudget = 2 << 20

	// maxReaders limits the partitions that are read at the same time.
	maxReaders = 16
)

// Sample estimates the sizes from a limited number of keys. It fails only if it could read no partition.
func Sample(ctx context.Context, backend rules.Backend, q Query) (Report, clientop.Result) {
	s := newSurvey(backend, q)
	if s.layout == nil {
		return Report{}, clientop.Result{Code: contract.CodeNotReady}
	}
	ordinary := &sampler{survey: s, subject: "ordinary keys and rows"}
	samplers := []*sampler{ordinary}
	if s.hasGuarded {
		samplers = append(samplers, &sampler{survey: s, subject: "guarded keys", guarded: true})
	}
	var running sync.WaitGroup
	for _, one := range samplers {
		running.Go(func() {
			one.readAll(ctx)
			one.readDenseAgain(ctx)
		})
	}
	running.Wait()
	if len(ordinary.samples) == 0 {
		return Report{}, *cmp.Or(ordinary.failure.Load(), &clientop.Result{Code: contract.CodeTimeout})
	}

	sum := NewSum(q.Limit)
	isEstimate := false
	for _, one := range samplers {
		one.addTo(sum)
		isEstimate = isEstimate || slices.ContainsFunc(one.samples, (*sample).isPartial)
	}
	report := sum.Report()
	if isEstimate || !report.Exact {
		report.Exact = false
		report.ShareRead = float64(report.Total.KeysRead) / float64(max(1, report.Total.Keys))
	}
	return report, clientop.Result{Code: contract.CodeOK}
}

// sample describes the beginning of a partition.
type sample struct {
	partition   ring.Partition
	sum         *Sum
	share       float64 // of the partition's positions; above 0 and at most 1
	cost        int
	paidThrough ring.Position // of the last record in cost
}

func (s *sample) isPartial() bool { return s.share < 1 }

// wholeCost estimates the cost of all records of the partition.
func (s *sample) wholeCost() float64 { return float64(s.cost) / s.share }

// sampler samples either the ordinary keys and rows, or the guarded keys.
type sampler struct {
	*survey
	guarded bool
	subject string                          // for warnings
	samples []*sample                       // of the partitions that were read
	failure atomic.Pointer[clientop.Result] // of the first request that has failed
}

// readAll samples each partition, or as many as half of the timeout allows.
func (s *sampler) readAll(ctx context.Context) {
	partitions := s.layout.Partitions()
	budget := max(sampleBudget/partitions, minRecords*maxCost)
	until := s.began.Add(s.Timeout / 2)
	samples := make([]*sample, partitions)
	var spent atomic.Int64
	var readers errgroup.Group
	readers.SetLimit(maxReaders)
	// In a random order, the partitions that are read in time can stand for the others.
	for _, p := range rand.Perm(partitions) {
		if ctx.Err() != nil || time.Now().After(until) || spent.Load() >= maxSpent {
			break
		}
		readers.Go(func() error {
			samples[p] = s.read(ctx, ring.Partition(p), budget, until)
			if samples[p] != nil {
				spent.Add(int64(samples[p].cost))
			}
			return nil
		})
	}
	_ = readers.Wait() // see s.failure
	s.samples = slices.DeleteFunc(samples, func(one *sample) bool { return one == nil })
}

// readDenseAgain takes larger samples of the partitions with a large collection. The errors of many partitions cancel each
// other out, but the size of a collection depends on one sample.
func (s *sampler) readDenseAgain(ctx context.Context) {
	// The cost decides, and not the bytes. Otherwise a rare large key would lose its weight whenever a sample has it, and
	// nothing would stand for those that the samples have missed.
	average := 0.0
	for _, one := range s.samples {
		average += one.wholeCost() / float64(len(s.samples))
	}
	slices.SortFunc(s.samples, func(a, b *sample) int { return cmp.Compare(b.wholeCost(), a.wholeCost()) })

	until := s.began.Add(s.Timeout * 3 / 4)
	var readers sync.WaitGroup
	for i, first := range s.samples[:min(len(s.samples), maxDense)] {
		if !first.isPartial() || first.wholeCost() < denseFactor*average {
			continue
		}
		readers.Go(func() {
			if second := s.read(ctx, first.partition, denseBudget, until); second != nil && second.share > first.share {
				s.samples[i] = second
			}
		})
	}
	readers.Wait()
}

// read samples a partition until the budget is spent or the time is over. It returns nil if a request fails.
func (s *sampler) read(ctx context.Context, p ring.Partition, budget int, until time.Time) *sample {
	r := s.newReader(p, s.guarded)
	out := &sample{partition: p, sum: NewSum(s.Limit), share: 1}
	for pages := 1; !r.done; pages++ {
		records, result := r.next(ctx, kvstore.Limit{Keys: budget / minCost, Bytes: budget}, s.Timeout-time.Since(s.began))
		if result.Code != contract.CodeOK {
			s.failure.CompareAndSwap(nil, &result)
			return nil
		}
		if result.Incomplete {
			out.sum.warn(incompleteWarning)
		}
		end, hasEnd := out.spend(records, budget)
		isLate := pages >= minRecords && time.Now().After(until)
		if isLate && !hasEnd && !r.done {
			end = r.after.Position()
			hasEnd = true
		}
		for i := range records {
			out.sum.rank(&records[i], s.Prefix)
			// The record at the end only marks how far the sample reaches. Each sample ends with a record, and more often
			// with a large one, so counting it would make the estimate too high.
			if !hasEnd || records[i].position < end {
				out.sum.count(&records[i], s.Prefix)
			}
		}
		if hasEnd {
			out.share = float64(max(1, end-r.first)) / float64(r.last-r.first)
			break
		}
	}
	return out
}

// spend adds the cost of records, and returns the position of the record that uses up the budget.
func (s *sample) spend(records []record, budget int) (end ring.Position, isSpent bool) {
	for i := range records {
		// Guarded keys with one name in several databases share a position, so they are in the sample together or not at
		// all. Only the first one costs, or else they could use up the budget by themselves.
		if s.cost > 0 && records[i].position == s.paidThrough {
			continue
		}
		s.paidThrough = records[i].position
		s.cost += min(max(records[i].bytes, minCost), maxCost)
		if s.cost >= budget {
			return records[i].position, true
		}
	}
	return 0, false
}

// addTo adds the estimate for all partitions to a sum.
func (s *sampler) addTo(sum *Sum) {
	partitions := s.layout.Partitions()
	for _, one := range s.samples {
		sum.addSample(one.sum, float64(partitions)/float64(len(s.samples))/one.share)
	}
	if len(s.samples) == partitions {
		return
	}
	reason := "the sample has reached its time or size limit"
	if failure := s.failure.Load(); failure != nil {
		reason = fmt.Sprintf("requests have failed (%v)", failure.Code)
	}
	warning := fmt.Sprintf("%s were read in only %d of %d partitions, because %s", s.subject, len(s.samples), partitions, reason)
	if !s.guarded {
		warning += "; a large collection may be missing or overestimated"
	}
	sum.warn(warning)
}
