-- Billing and mailing are two groups, so each gets every order and fails independently.
CREATE TABLE purchase(id bigint GENERATED ALWAYS AS IDENTITY, customer text, cents int);
CREATE TABLE invoice(purchase_id bigint, cents int CHECK (cents > 0));
SELECT stream.xqueue('purchases', 'billing');
SELECT stream.xqueue('purchases', 'receipts');
