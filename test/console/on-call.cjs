// The program of test/t/console_on_call.pl.
const { run } = require('./desk.cjs');

require('./forms.cjs');
require('./buttons.cjs');
require('./pages.cjs');
require('./outage.cjs');

run();
