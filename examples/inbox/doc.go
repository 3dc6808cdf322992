// Inbox shows the messages of an inbox in two datacentres, while the link between them is cut and when it is back.
package main
