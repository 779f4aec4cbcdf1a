<?php
usleep(50000);
header('Content-Type: application/json');
echo json_encode(['tea', 'coffee']);
