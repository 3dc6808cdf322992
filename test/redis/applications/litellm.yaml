# A LiteLLM proxy whose only model is a mock. The variable REDIS_URL has the address of Redis.
model_list:
  - model_name: mock
    litellm_params:
      model: openai/gpt-4o-mini
      api_key: unused
      mock_response: Hello

litellm_settings:
  cache: true

general_settings:
  custom_auth: litellm_keys.authenticate
