; Can (low + high) / 2 leave the range in a binary search? It can, by overflow.
(set-logic QF_BV)
(declare-const low (_ BitVec 32))
(declare-const high (_ BitVec 32))
(define-fun middle () (_ BitVec 32) (bvlshr (bvadd low high) (_ bv1 32)))
(assert (bvule low high))
(assert (or (bvult middle low) (bvugt middle high)))
(check-sat)
