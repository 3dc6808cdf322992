// Package upkeep finds the decision that the cluster needs without an operator.
//
// Examples are the plan of the next layout, the move of reads to a layout whose members have all
// copied their partitions, and the removal of a node that has left. An Upkeep computes the most urgent
// such change whenever the revision of one of its inputs has grown, and package voting proposes it.
// Usually one voter does so: the first one that is alive. The others wait, in case it fails.
//
// # Formats
//
// The members decide which format each of them must read. From then on, programs that cannot
// read it are refused. A new cluster begins with the newest format of its founder. An upgraded
// cluster decides on a newer one when all members read it, dead ones included: after
// trialPeriod.
//
// # Redis database 0
//
// In a cluster from before release 0.10, each node's setting gives the meaning of Redis database 0. After the
// decision on the format, the first datacentre records that meaning as soon as all members announce
// the same one. The other datacentres copy its decisions on this subject.
package upkeep
