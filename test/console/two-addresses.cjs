// Preloaded into the console, it gives every host name two addresses, and logs each lookup.
require('node:dns').lookup = (name, options, callback) => {
	console.error(`lookup of ${name}`);
	setImmediate(callback, null,
		['127.0.0.2', '127.0.0.3'].map((address) => ({ address, family: 4 })));
};
