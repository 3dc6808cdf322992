<?php
// Counts through Sentinel with default options until it is killed. See defaults_clients_test.go.
error_reporting(E_ALL & ~E_DEPRECATED);
require 'Predis/Autoloader.php';
Predis\Autoloader::register();

$nodes = array_map(fn ($addr) => "tcp://$addr", array_slice($argv, 1));
while (true) {
    // PHP has a new client for each request.
    $db = new Predis\Client($nodes, ['replication' => 'sentinel', 'service' => 'mymaster']);
    try {
        echo "Predis = {$db->incr('Predis')}\n";
    } catch (Predis\PredisException $error) {
        echo "Predis ! {$error->getMessage()}\n";
    }
    usleep(50000);
}
