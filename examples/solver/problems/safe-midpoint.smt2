; Can low + (high - low) / 2 leave the range? "unsat" proves that it cannot.
(set-logic QF_BV)
(declare-const low (_ BitVec 32))
(declare-const high (_ BitVec 32))
(define-fun middle () (_ BitVec 32) (bvadd low (bvlshr (bvsub high low) (_ bv1 32))))
(assert (bvule low high))
(assert (or (bvult middle low) (bvugt middle high)))
(check-sat)
