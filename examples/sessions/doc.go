// Sessions stores sessions as maps that expire, so that concurrent requests can change different fields.
package main
