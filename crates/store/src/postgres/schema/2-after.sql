ALTER TABLE job_states DROP high_water, DROP open;
