// Ratelimit limits the requests of each user, with one counter for each user and minute.
package main
